/** The links that `init` proposes for real interfaces. Each host is a network namespace on Debian's kernel. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { addressDetails } from "../../agent/reports/host-check/index.ts";
import { runOnDebianKernel } from "../../e2e/lab/index.ts";
import { objectsOf, propose } from "./proposal.ts";

const add = (name, type) => `link add ${name} up ${type}`;
const ip = (name, address) => `address add dev ${name} ${address}`;
const card = (name) => [add(name, `type veth peer name ${name}p`), `link set ${name}p up`];
const LAN = [...card("eno1"), ip("eno1", "192.168.1.1$N/24")];
const LEASE = "valid_lft 3600 preferred_lft 3600";
/** Waits until the carrier of a card has reached the bridge above it. */
const SETTLE = "while ip link | grep -q br0:.*NO-CARRIER; do sleep 0.1; done";

/** Commands of `ip`. `$N` is the host's number, and only n2 runs a command that begins with `$n2`. */
const LAYOUTS = {
  overlays: [
    ...LAN,
    ...["tuntap add office mode tap", ip("office", "10.8.0.$N/24")],
    ...[...card("weave"), ip("weave", "10.3$((N+1)).0.1/12")],
    ...[
      add("br9", "type bridge"),
      add("vx", "master br9 type vxlan id 9 dstport 4789"),
      add("ct", "master br9 type veth"),
    ],
    ip("br9", "10.9.0.$N/24"),
  ],
  bond: [
    ...[add("bond0", "type bond"), "link add eno1 master bond0 type veth peer name p", "link set p up"],
    ...[add("v5", "link bond0 type vlan id 5"), ip("v5", "10.5.0.$N/24"), ip("v5", "10.10.0.$N/24")],
    ...[add("br0", "type bridge"), add("v6", "link bond0 master br0 type vlan id 6"), ip("br0", "10.6.0.$N/24")],
  ],
  leased: [...LAN, ...card("eno2"), ip("eno2", `10.0.0.$N/24 ${LEASE}`)],
  virtual: [
    ...[...LAN, add("kube-ipvs0", "type dummy"), ip("kube-ipvs0", "192.168.1.240/32")],
    `$n2 ${ip("eno1", "192.168.1.10/24")}`,
    ...[...card("eno2"), ip("eno2", "fd00::$N/64 nodad"), `$n2 ${ip("eno2", `fd00::99/64 nodad ${LEASE}`)}`],
  ],
  unplugged: [...LAN, "$n2 link set eno1p down"],
};

describe("the networks of init", { skip: process.getuid?.() !== 0 && "needs root" }, () => {
  let printed = "";
  before(async () => {
    const scripts = Object.entries(LAYOUTS).map(
      ([name, commands]) =>
        `unshare -n sh -ec 'ip -batch -; ${SETTLE}; echo "${name} $(ip -json -details address)"' <<EOF\n${commands.join("\n")}\nEOF`,
    );
    const script = `n2='#'; for N in 1 2; do\n${scripts.join("\n")}\nn2=; done`;
    printed = await runOnDebianKernel(
      ["sh", "-ec", script],
      ["veth", "bridge", "bonding", "8021q", "vxlan", "tun", "dummy"],
    );
  });

  function proposed(layout, choices = {}) {
    const hosts = new Map(
      [...printed.matchAll(new RegExp(`^${layout} (.*)`, "gm"))].map(([, json], index) => {
        const details = addressDetails(json);
        const addresses = details.filter(({ isDown }) => !isDown).map(({ address }) => address);
        return [`n${index + 1}`, { findings: [], addresses, addressDetails: details }];
      }),
    );
    const proposal = propose(hosts, choices);
    return {
      notes: proposal.notes.filter((note) => /link|left out/.test(note)),
      addresses: objectsOf("lab", hosts, proposal).nodes.map(({ spec }) => spec?.links.map(({ address }) => address)),
    };
  }
  const SINGLE = "one network has no redundancy: add a link over another switch";

  it("leaves out VPNs, bridged tunnels and pod networks, unless they are asked for", () => {
    assert.deepEqual(proposed("overlays").notes, [
      "link 0 (192.168.1.0/24) uses eno1 on n1, n2",
      "10.8.0.0/24 is left out: office of n1 is a tunnel or a virtual network",
      "10.9.0.0/24 is left out: br9 of n1 is a tunnel or a virtual network",
      "10.32.0.0/12 is left out: weave of n1 is a tunnel or a virtual network",
      SINGLE,
    ]);
    assert.match(proposed("overlays", { network: ["10.8.0.0/24"] }).notes[1], /^link 0 .* poor choice: office/);
  });

  it("counts links by card, through VLANs, bridges and bonds", () => {
    assert.deepEqual(proposed("bond").notes, [
      "link 0 (10.5.0.0/24) uses v5 on n1, n2",
      "10.6.0.0/24 is left out: it shares eno1 of n1 with 10.5.0.0/24",
      "10.10.0.0/24 is left out: it shares eno1 of n1 with 10.5.0.0/24",
      SINGLE,
    ]);
    assert.match(proposed("bond", { network: ["10.6.0.0/24", "10.5.0.0/24"] }).notes[2], /^link 1 .* shares eno1/);
  });

  it("prefers a static network, and names leased addresses", () => {
    assert.match(proposed("leased").notes[2], /^link 1 \(10.0.0.0.24\) has addresses that expire, on n1, n2;/);
  });

  it("takes each host's own address beside virtual and temporary ones", () => {
    assert.deepEqual(proposed("virtual").addresses, [["192.168.1.11"], ["192.168.1.12", "fd00::2"]]);
  });

  it("names a network whose cable is out", () => {
    assert.throws(() => proposed("unplugged"), /192.168.1.0.24 is left out: eno1 of n2 is down .*--network/);
  });
});
