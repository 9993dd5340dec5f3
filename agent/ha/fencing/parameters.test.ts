import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { FenceDevice } from "../../../crds/index.ts";
import type { Secret } from "../../../lib/kube/index.ts";
import { deviceParameters, formatInput } from "./parameters.ts";

const device = (parameters: Record<string, string> = {}): FenceDevice => ({
  name: "ipmi",
  agent: "fence_ipmilan",
  level: 1,
  parameters,
});
const secret = (data: Record<string, string>) =>
  ({
    data: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value).toString("base64")])),
  }) as Secret;

describe("the parameters of a fence device", () => {
  test("are those of its object and, from the Secret, those for it and its node", () => {
    const { values, secrets } = deviceParameters(
      "n1.lab",
      device({ ip: "10.9.0.1", username: "admin" }),
      secret({
        "ipmi.password": "of all\n",
        "ipmi.username": "quorate",
        "n1.lab.ipmi.password": "of n1",
        "n1.ipmi.password": "of another node",
        "n1.lab.pdu.password": "of another device",
      }),
    );
    assert.deepEqual(Object.fromEntries(values), { ip: "10.9.0.1", username: "quorate", password: "of n1" });
    assert.ok(secrets.includes("of n1"));
  });

  test("cannot inject another parameter, choose the action, or run a program", () => {
    const refused = [{ plug: "7\naction=on" }, { plug: "7\r" }, { action: "on" }, { missing_as_off: "1" }];
    for (const parameters of [...refused, { "missing-as-off": "1" }, { "ssh-options": "-o ProxyCommand=x" }])
      assert.throws(() => deviceParameters("n1", device(parameters), undefined), { reason: "InvalidDevice" });
  });

  test("in the Secret are only credentials: they choose no device or program, and no value is revealed", () => {
    const wrong = { ip: "6.6.6.6", plug: "8", password_script: "/tmp/x", ipmitool_path: "/tmp/x", password: "a\nb" };
    for (const [name, value] of Object.entries(wrong))
      assert.throws(
        () => deviceParameters("n1", device(), secret({ [`ipmi.${name}`]: value })),
        ({ reason, message }: { reason: string; message: string }) =>
          reason === "InvalidDevice" && message.includes(`ipmi.${name}`) && !message.includes(value),
      );
  });

  test("reach the fence agent as they are, also with spaces and quotes at their ends", () => {
    const values = new Map([
      ["ip", "10.9.0.1"],
      ["password", ' "a"=b '],
      ["login", '"x"'],
    ]);
    assert.equal(formatInput("off", values), 'action=off\nip=10.9.0.1\npassword=" "a"=b "\nlogin=""x""\n');
  });
});
