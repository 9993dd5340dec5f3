/** A test fixture: two simulated clusters with a mirrored guest, running the real controllers, agents and keepers. */
import {
  CLUSTER_PEERS,
  GUEST_MIRRORS,
  GUESTS,
  type GuestMirror,
  MIRRORS,
  PROMOTIONS,
  type Promotion,
  REQUEST_ANNOTATION,
} from "../../../crds/index.ts";
import type { StoreWrite } from "../../api/memory-api.ts";
import { NAMESPACE } from "../../cluster-objects.ts";
import { Disks, type Writer } from "../../disks/disks.ts";
import { type Content, includes } from "../../disks/records.ts";
import { Guests } from "../../guests.ts";
import { Random } from "../../random.ts";
import { Recorder } from "../../recorder.ts";
import { parseScenario, type Scenario } from "../../scenario.ts";
import { VirtualTime } from "../../virtual-time.ts";
import { SiteLink } from "../link.ts";
import { Site } from "./site.ts";

/** The mirrored guest. Its vmid is the lowest possible, so the standby assigns the same one. */
export const GUEST = "m100";

export interface TwoSitesOptions {
  /** The site whose API server's clock is five minutes ahead. */
  readonly clockAhead?: "a" | "b";
  /** Overrides for the mirrored guest's settings, in the format of a scenario file. */
  readonly service?: object;
  /** The number of hosts at each site. Defaults to 1. */
  readonly hosts?: number;
  /** On how many hosts the standby site, b, keeps a copy of the guest. Defaults to 2. */
  readonly copies?: number;
  /** Additional guests that are mirrored and promoted together with `GUEST`. */
  readonly others?: readonly string[];
  /** Runs with all hosts on, before the Mirror is created. */
  readonly beforeMirror?: (sites: TwoSites) => Promise<void>;
}

export class TwoSites {
  readonly time = new VirtualTime();
  readonly recorder = new Recorder();
  readonly guests: Guests;
  readonly disks: Disks;
  readonly link: SiteLink;
  readonly a: Site;
  readonly b: Site;
  /** When a GuestMirror changed its phase or epoch: `<seconds> <site> <phase> <epoch>`. */
  readonly history: string[] = [];
  /** Descriptions of the violated invariants. */
  readonly violations: string[] = [];
  /** Each start of a guest, and whether its disks had all its earlier writes. */
  readonly starts: { readonly node: string; readonly hasAll: boolean }[] = [];
  /** Called when a GuestMirror's phase is written, before any simulated process reacts. */
  onPhase: (site: Site, phase: string) => void = () => undefined;
  readonly #names: string[];
  #promotions = 0;

  private constructor({ service = {}, hosts = 1, others = [] }: TwoSitesOptions) {
    this.#names = [GUEST, ...others];
    const guest = { node: "a1", want: "started", machine: true, volumes: 2, ...service };
    const [first, second] = [
      scenarioOf("a", hosts, Object.fromEntries(this.#names.map((name) => [name, guest]))),
      scenarioOf("b", hosts, {}),
    ];
    const { time, recorder } = this;
    this.guests = new Guests(first, () => time.now);
    const linked = (one: string, other: string) =>
      one[0] === other[0] ? this.siteOf(one).network.reaches(one, other) : this.link.isUp;
    this.disks = new Disks({ scenario: first, time, guests: this.guests, isFrozen: () => false, linked });
    this.link = new SiteLink(this.disks.transfers);
    const nothing = () => undefined;
    this.disks.observer = {
      resumes: nothing,
      plugged: nothing,
      stopped: nothing,
      removed: nothing,
      loses: nothing,
      starts: ({ volumes, newest }, node) => {
        const { content } = this.disks.at(node).startable(volumes) ?? {};
        this.starts.push({ node, hasAll: includes(content, newest) });
      },
      lacksDisks: (_, node) => this.#violated(`it writes to disks on ${node} that are not its own`),
    };
    const { guests, disks, link } = this;
    const shared = {
      time,
      recorder,
      guests,
      disks,
      link,
      seams: {},
      random: new Random(1),
      onWrite: this.#written.bind(this),
    };
    this.a = new Site("a", first, shared);
    this.b = new Site("b", second, shared);
  }

  /** Creates both sites, and simulates until the guest runs at site a and site b has a copy. */
  static async mirrored(options: TwoSitesOptions = {}): Promise<TwoSites> {
    const sites = new TwoSites(options);
    const { a, b } = sites;
    if (options.clockAhead !== undefined) sites[options.clockAhead].wallOffset = 300_000;
    await a.begin("b");
    await b.begin("a");
    const accept = { copies: options.copies ?? 2 };
    await b.admin.mergePatch(
      CLUSTER_PEERS,
      { namespace: NAMESPACE, name: "a" },
      { spec: { accept } },
      { fieldManager: "kubectl" },
    );
    const none = { last: 0 };
    const settings = {
      schedule: "*/15",
      timeZone: "UTC",
      intervalSeconds: 10,
      retention: { source: none, target: none },
    };
    const spec = {
      peerName: "b",
      guestNames: sites.#names,
      ...settings,
      suspend: false,
      setAside: false,
      afterRestart: "WaitForPeer" as const,
    };
    a.powerOn();
    b.powerOn();
    await options.beforeMirror?.(sites);
    await a.admin.create(MIRRORS, { metadata: { namespace: NAMESPACE, name: "all" }, spec });
    sites.#write();
    const start = { metadata: { annotations: { [REQUEST_ANNOTATION]: "Start/first" } } };
    await a.admin.mergePatch(GUESTS, { namespace: NAMESPACE, name: GUEST }, start, { fieldManager: "kubectl" });
    await sites.until("the first copy", () => b.record(GUEST)?.status?.dataTime !== undefined && sites.runsAt === "a");
    return sites;
  }

  get writer(): Writer {
    return this.disks.writers.get(GUEST) as Writer;
  }

  /** The names of the sites at which the guest runs. */
  get runsAt(): string {
    return this.guests
      .nodesOf(GUEST)
      .map((node) => node[0])
      .join();
  }

  siteOf(node: string): Site {
    return node.startsWith("a") ? this.a : this.b;
  }

  /** Whether these writes of the guest survive in a disk, snapshot or recovery point on any host. */
  isKept(content: Content): boolean {
    return this.writer.volumes.every((id) =>
      this.disks.pools.some((pool) => pool.contents(id).some((held) => includes(held, content))),
    );
  }

  /** Creates a Promotion. @returns a function that reads its current state */
  promote(
    site: Site,
    type: Promotion["spec"]["type"] = "Planned",
    acceptDataAgeSeconds = 600,
  ): () => Promotion | undefined {
    const metadata = { namespace: NAMESPACE, name: `promotion-${++this.#promotions}` };
    const confirmed = type === "Unplanned" && { confirmPeerIsOff: site === this.a ? "b" : "a", acceptDataAgeSeconds };
    void site.admin.create(PROMOTIONS, { metadata, spec: { guestNames: this.#names, type, ...confirmed } });
    return () => site.api.peek(PROMOTIONS, metadata);
  }

  async run(seconds: number): Promise<void> {
    await this.time.runUntil(this.time.now + seconds * 1000, () => {
      if (this.guests.onSeveral.size > 0) this.#violated(`it runs on ${this.guests.nodesOf(GUEST).join(" and ")}`);
      const { violation } = this.recorder;
      if (violation !== undefined) this.#violated(JSON.stringify(violation));
    });
  }

  /** Simulates until `isTrue()`. @throws Error with the state of both sites, after `seconds` */
  async until(what: string, isTrue: () => boolean, seconds = 120): Promise<void> {
    for (const end = this.time.now + seconds * 1000; !isTrue(); await this.run(0.5)) {
      if (this.time.now < end) continue;
      const objects = [this.a, this.b].map((site) => [
        site.record(GUEST)?.status,
        site.api.all(PROMOTIONS).at(-1)?.status?.guests,
      ]);
      const shown = JSON.stringify(objects, (key, value: unknown) =>
        key === "definition" || key === "settings" ? undefined : value,
      );
      throw new Error(
        `${what}: not within ${seconds} s. It runs at [${this.runsAt}]. ${this.history.join(", ")}\n${shown}`,
      );
    }
  }

  /** Stops all simulated hosts and controllers. */
  [Symbol.dispose](): void {
    this.a.powerOff();
    this.b.powerOff();
  }

  #violated(what: string): void {
    if (!this.violations.includes(what)) this.violations.push(what);
  }

  #write(): void {
    this.disks.tick();
    this.time.after(1_000, () => this.#write());
  }

  #written(site: Site, { type, before, after }: StoreWrite): void {
    if (type.plural !== GUEST_MIRRORS.plural) return;
    const [was, is] = [before, after].map((record) => (record as GuestMirror | undefined)?.status);
    if (is?.phase === undefined || (was?.phase === is.phase && was.epoch === is.epoch)) return;
    this.history.push(`${this.time.now / 1000} ${site.name} ${is.phase} ${is.epoch}`);
    this.onPhase(site, is.phase);
  }
}

function scenarioOf(site: string, hosts: number, services: object): Scenario {
  const nodes = Object.fromEntries(
    Array.from({ length: hosts }, (_, i) => [`${site}${i + 1}`, { power: true, network: true }]),
  );
  return parseScenario({
    name: site,
    setup: { nodes, services },
    steps: [],
    step_times: [],
    end_time: 1,
  });
}
