/** The web UI's routine actions. Each does the same as its command, and none deletes stored data. */
import { named } from "../../lib/named.ts";
import { startBackup } from "../backups/index.ts";
import { setMaintenance } from "../maintenance/settings.ts";
import { createMigration } from "../migrate/migrate.ts";
import { runJob } from "../replication/runs.ts";
import { clock } from "../shared/command-line.ts";
import type { Connection } from "../shared/connection.ts";
import { usageError } from "../shared/failures.ts";
import { createSnapshot } from "../snapshots/command.ts";
import { ask } from "../start-stop/command.ts";
import { leaveError, leaveHa } from "./ha-actions.ts";
import type { Action, ActionRequest, Verb } from "./model.ts";
import type { Right } from "./rights.ts";
import type { Scene } from "./views/scene.ts";

interface Definition {
  readonly label: string;
  readonly effect: string;
  readonly inputLabel?: string;
  readonly words: (name: string) => string;
  readonly needs: (name: string, isUnderHa: boolean) => Right[];
  readonly run: (at: Connection, name: string, input: string) => Promise<string>;
}

const SNAPSHOT_MS = 300_000;

const patch = (resource: string, name: string): Right => ({ verb: "patch", resource, name });
const create = (resource: string) => (): Right[] => [{ verb: "create", resource }];

function power(action: "Start" | "Stop" | "Restart", effect: string, force = false): Definition {
  const verb = action.toLowerCase();
  return {
    label: force ? `Force ${verb}` : action,
    effect,
    words: (name) => `quorate ${verb} ${name}${force ? " --force" : ""}`,
    needs: (name, isUnderHa) => [
      patch("guests", name),
      ...(isUnderHa && action !== "Restart" ? [patch("haresources", name)] : []),
    ],
    run: ({ client, namespace }, name) => ask(client, namespace, name, action, { force }),
  };
}

function maintenance(state: "on" | "off", label: string, effect: string): Definition {
  return {
    label,
    effect,
    words: (name) => `quorate maintenance ${name} ${state}`,
    needs: (name) => [patch("clusternodes", name)],
    run: ({ client, namespace }, name) => setMaintenance(client, namespace, name, state === "on"),
  };
}

const ACTIONS: Readonly<Record<Verb, Definition>> = {
  start: power("Start", "The guest is started on its host."),
  stop: power("Stop", "The guest is asked to shut down. Its power is cut only if it has a stop timeout."),
  restart: power("Restart", "The guest shuts down and starts again, which applies changes of its spec."),
  forceStop: power("Stop", "The guest's power is cut at once. It loses what it has not saved.", true),
  forceRestart: power(
    "Restart",
    "The guest's power is cut, and it starts again. It loses what it has not saved.",
    true,
  ),
  clearError: {
    label: "Clear error",
    effect: "HA stops the guest, and forgets its failures. Correct their cause, and then start it.",
    words: (name) => `patch haresource ${name} --type=merge -p '{"spec":{"state":"Disabled"}}'`,
    needs: (name) => [patch("haresources", name)],
    run: leaveError,
  },
  leaveHa: {
    label: "Take out of HA",
    effect:
      "Nothing recovers the guest when its host is lost. Its copies stay. It keeps its state, unless its run strategy asks for another.",
    words: (name) => `delete haresource ${name}`,
    needs: (name) => [{ verb: "delete", resource: "haresources", name }],
    run: leaveHa,
  },
  drain: maintenance(
    "on",
    "Begin maintenance",
    "Its running guests move to other hosts, if they are under HA or have a run strategy. It takes no new ones.",
  ),
  resume: maintenance("off", "End maintenance", "The guests that left return, unless their failback is Never."),
  move: {
    label: "Move",
    effect: "The guest moves while it runs, if it can. Otherwise it is stopped, moved and started.",
    inputLabel: "To host",
    words: (name) => `quorate migrate ${name} {}`,
    needs: create("migrations"),
    async run({ client, namespace }, guest, target) {
      const made = await createMigration(client, { namespace, guest, target: checked(target), relocate: false });
      return made === undefined ? `${guest} is on ${target} already` : `${guest} is moving to ${target}`;
    },
  },
  run: {
    label: "Run now",
    effect: "What has changed is sent to the copy, regardless of the schedule.",
    words: (name) => `quorate replication run ${name}`,
    needs: (name) => [patch("replicationjobs", name)],
    run: ({ client, namespace }, name) => runJob(client, namespace, name, clock).then(() => `${name}: run requested`),
  },
  snapshot: {
    label: "Snapshot",
    effect: "The guest's disks and definition are kept as they are now. It keeps running.",
    inputLabel: "Description (optional)",
    words: (name) => `quorate snapshot create ${name} --description {}`,
    needs: create("guestsnapshots"),
    run: (at, name, description) =>
      createSnapshot(at, name, undefined, {
        wait: true,
        timeout: SNAPSHOT_MS,
        ...(description !== "" && { description }),
      }),
  },
  backup: {
    label: "Back up",
    effect: "The guest is backed up while it runs. The backup stays until it is discarded.",
    inputLabel: "To store",
    words: (name) => `quorate backup create ${name} --store {}`,
    needs: create("backups"),
    run: async (at, name, store) => `Backup ${await startBackup(at, name, checked(store))} has begun`,
  },
};

/** The web UI's button for an action. Undefined if RBAC forbids the action, or its list of `choices` is empty. */
export async function offer(
  scene: Scene,
  verb: Verb,
  name: string,
  choices?: Action["choices"],
): Promise<Action | undefined> {
  const { label, effect, inputLabel, words, needs } = ACTIONS[verb];
  const isUnderHa = scene.cluster.resources.some(({ metadata }) => metadata.name === name);
  if (choices?.length === 0 || !(await scene.may(...needs(name, isUnderHa)))) return undefined;
  return { verb, name, label, effect, inputLabel, choices, command: scene.kubectl(words(name)) };
}

/** Runs an action. @param request untrusted browser input @returns the message for the user @throws QuorateError */
export function perform(at: Connection, { verb, name, input = "" }: ActionRequest): Promise<string> {
  const action = named(ACTIONS, verb);
  if (action === undefined || typeof input !== "string") throw usageError("the page has no such action");
  return action.run(at, checked(name), input);
}

function checked(name: unknown): string {
  if (typeof name === "string" && /^[a-z0-9][a-z0-9.-]{0,252}$/.test(name)) return name;
  throw usageError("that is not a valid object name");
}
