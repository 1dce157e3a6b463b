// Stored text with a line break adds no row to any command's output.
import assert from "node:assert/strict";
import { test } from "node:test";
import { columns } from "../../src/cli/table.ts";
import { startTestAgent } from "../support/agent.ts";
import { run } from "./fake-io.ts";

const ODD = "a\nFORGED";
const ROOT = "11111111-2222-3333-4444-555555555555";
const TOKEN = "21111111-2222-3333-4444-555555555555";

test("a CLI table escapes line breaks and tabs, and still aligns its columns", () => {
  assert.equal(
    columns([
      ["a\tb\r\n", "c"],
      ["d", "e\u2028"],
    ]),
    String.raw`a\u0009b\u000d\u000a  c` + `\n${"d".padEnd(22)}e\\u2028`,
  );
});

test("stored text cannot add a fake row to any command's output", async () => {
  const agent = await startTestAgent({
    settings: {
      acl: { enabled: true, tokens: { initial_management: ROOT, default: ROOT } },
      disable_kv_key_validation: true,
    },
    config: { nodeName: ODD },
  });
  const cli = (...words: string[]): ReturnType<typeof run> =>
    run(words, async ({ method, url, bytes }) => {
      const reply = await agent.fetch(method, url.pathname + url.search, bytes);
      const headers = { "x-consul-index": reply.header("x-consul-index") ?? "1" };
      return { status: reply.status, headers, body: reply.bytes };
    });
  try {
    const peers = [{ Name: "web", Consumers: [{ Peer: ODD }] }];
    const identities = { ServiceIdentities: [{ ServiceName: "web", Datacenters: [ODD] }] };
    for (const [path, body] of [
      ["catalog/register", { Node: `${ODD}2`, Address: "10.0.0.1", NodeMeta: { m: ODD }, Service: { Service: ODD } }],
      ["catalog/register", { Node: "n", Address: "10.0.0.2", Service: { Service: "tagged", Tags: [ODD] } }],
      ["config", { Kind: "service-defaults", Name: ODD }],
      ["config", { Kind: "exported-services", Name: "default", Services: peers }],
      ["acl/policy", { Name: "p", Description: ODD }],
      ["acl/role", { Name: "r", Description: ODD, ...identities }],
      ["acl/token", { AccessorID: TOKEN, Description: ODD, Policies: [{ Name: "p" }], Roles: [{ Name: "r" }] }],
      [`agent/maintenance?enable=true&reason=${encodeURIComponent(ODD)}`, ""],
      ["kv/value", ODD],
      ["txn", [{ KV: { Verb: "set", Key: `k/${ODD}`, Value: "eA==" } }]],
    ] as const) {
      const reply = await agent.fetch("PUT", `/v1/${path}`, body);
      assert.equal(reply.status, 200, `${path}: ${reply.text}`);
    }
    await agent.advance(1000);
    const faults: string[] = [];
    for (const line of [
      "kv get -keys k/",
      "kv get -recurse k/",
      "kv get -recurse -detailed k/",
      "kv get -detailed value",
      "history kv -recurse k/",
      "services register -name=ODD",
      "services exported-services",
      "catalog services",
      "catalog services -tags",
      "catalog nodes",
      "catalog nodes -detailed",
      "members",
      "members -detailed",
      "maint",
      "config list -kind=service-defaults",
      "intention create -meta=m=ODD ODD db",
      "intention get ODD db",
      "intention list",
      "intention match db",
      "operator raft list-peers",
      "operator autopilot state",
      "acl policy list",
      "acl policy read -name=p",
      "acl role list",
      "acl role read -name=r",
      "acl token list",
      `acl token read -expanded -accessor-id=${TOKEN}`,
    ]) {
      const { code, out, err } = await cli(...line.split(" ").map((word) => word.replace("ODD", ODD)));
      if (code !== 0 || !out.includes("FORGED") || /^FORGED/m.test(out)) faults.push(`${line}: ${out}${err}`);
    }
    assert.deepEqual(faults, []);
  } finally {
    await agent.stop();
  }
});
