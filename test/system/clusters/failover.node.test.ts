import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, eventuallyWorks, HUNG_MS, pace } from "../../support/eventually.ts";
import { GroupProcesses, type ServerProcess } from "./group.ts";

const WRITERS = 4;

/** Writes keys to one server until told to stop, and reports each acknowledged key. */
async function write(
  server: ServerProcess,
  prefix: string,
  isOver: () => boolean,
  acknowledged: (key: string) => void,
): Promise<void> {
  for (let i = 0; !isOver(); i += 1) {
    const key = `${prefix}${i}`;
    try {
      const { status, text } = await server.send("PUT", `/v1/kv/${key}`, key);
      if (status === 200 && text === "true") acknowledged(key);
    } catch {
      await pace(20);
    }
  }
}

for (const runtimes of [
  ["node", "node", "node"],
  ["node", "bun", "deno"],
] as const) {
  test(
    `no acknowledged write is lost when the leader is killed under load on ${runtimes.join(", ")}`,
    { timeout: HUNG_MS },
    async () => {
      const group = await GroupProcesses.start(runtimes);
      try {
        const acknowledged: string[] = [];
        let isOver = false;
        const leader = await group.leader();
        const others = group.servers.filter((server) => server !== leader);
        const writers = Array.from({ length: WRITERS }, (_, i) =>
          write(
            others[i % others.length] as ServerProcess,
            `w${i}-`,
            () => isOver,
            (key) => acknowledged.push(key),
          ),
        );
        await eventually("100 writes are acknowledged", () => acknowledged.length >= 100);
        await leader.signal("SIGKILL");
        const atKill = acknowledged.length;
        await eventually("writes go on after the kill", () => acknowledged.length >= atKill + 100);
        leader.start();
        await eventually("the killed server is back", () => leader.raft());
        isOver = true;
        await Promise.all(writers);
        for (const server of group.servers) {
          const keys = await eventuallyWorks(`${server.name} answers`, async () => {
            const { status, text } = await server.send("GET", "/v1/kv/w?keys");
            return status === 200 && (JSON.parse(text) as string[]);
          });
          const there = new Set(keys);
          assert.deepEqual(
            acknowledged.filter((key) => !there.has(key)),
            [],
            `lost at ${server.name}`,
          );
        }
      } finally {
        await group.stop();
      }
    },
  );
}
