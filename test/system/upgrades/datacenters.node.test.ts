// Datacenters of different versions know each other, whichever of them is the primary.
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/eventually.ts";
import { GroupProcesses, type ServerProcess } from "../clusters/group.ts";
import { freePorts } from "../../support/ports.ts";
import { releasedTool } from "./released.ts";

/** Asks again until the answer has the text. */
async function until(server: ServerProcess, path: string, wanted: RegExp): Promise<void> {
  let last = { status: 0, text: "" };
  await eventually(
    () => `${server.name}: ${path}: ${last.status} ${last.text}\n${server.log.slice(-4000)}`,
    async () => {
      last = await server.send("GET", path).catch((error: Error) => ({ status: 0, text: error.message }));
      return wanted.test(last.text);
    },
  );
}

for (const [name, tools] of [
  ["the older one is the primary", [releasedTool(), toolFile()]],
  ["the newer one is the primary", [toolFile(), releasedTool()]],
] as const)
  test(`two datacenters of different versions work together when ${name}`, async () => {
    const wan = await freePorts(2);
    const groups: GroupProcesses[] = [];
    try {
      for (const [at, tool] of tools.entries())
        groups.push(
          await GroupProcesses.start(["node"], {
            tool,
            words: [
              `-datacenter=dc${at + 1}`,
              `-node=server-${at + 1}`,
              `-serf-wan-port=${wan[at]}`,
              `-retry-join-wan=127.0.0.1:${wan[0]}`,
              "-retry-interval-wan=1s",
              "-hcl",
              `primary_datacenter = "dc1" ${at === 0 ? "" : 'kv_replication = [{ from = "dc1", prefix = "shared/" }]'}`,
            ],
          }),
        );
      const [dc1, dc2] = groups.map(({ servers }) => servers[0]) as [ServerProcess, ServerProcess];
      await until(dc1, "/v1/status/leader?dc=dc2", /^"127/);
      await until(dc2, "/v1/status/leader?dc=dc1", /^"127/);
      for (const [from, to] of [
        [dc1, "dc2"],
        [dc2, "dc1"],
      ] as const) {
        assert.equal((await from.send("PUT", `/v1/kv/from-${from.name}?dc=${to}`, "x")).text, "true");
        assert.equal((await from.send("GET", `/v1/kv/from-${from.name}?dc=${to}&raw`)).text, "x");
      }
      // A secondary forwards configuration writes to the primary, and replicates all entries from it.
      const entry = JSON.stringify({ Kind: "service-defaults", Name: "web", Protocol: "http" });
      assert.equal((await dc2.send("PUT", "/v1/config", entry)).text, "true");
      for (const server of [dc1, dc2]) await until(server, "/v1/config/service-defaults/web", /"Protocol": ?"http"/);
      assert.equal((await dc1.send("PUT", "/v1/kv/shared/a", "1")).text, "true");
      await until(dc2, "/v1/kv/shared/a?raw", /^1$/);
      for (const { log, name: server } of [dc1, dc2]) assert.doesNotMatch(log, /this is a bug|\[ERROR\]/, server);
    } finally {
      await Promise.all(groups.map((group) => group.stop()));
    }
  });
