// A lock delay outlasts the death of the leader, and then of all servers, as real processes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { GroupProcesses } from "./group.ts";

const DELAY_MS = 20_000;

test("nobody gets a lock during its delay, although every server is killed", async (t) => {
  const group = await GroupProcesses.start(["node", "node", "node"], { raftMultiplier: 1 });
  t.after(() => group.stop());
  const put = (path: string, body?: object): Promise<string> =>
    eventually(
      () => `${path} is answered\n${group.logs()}`,
      async () => {
        const leader = await group.leader(group.servers.filter(({ isRunning }) => isRunning));
        const reply = await leader.send("PUT", `/v1/${path}`, JSON.stringify(body)).catch(() => null);
        return reply?.status === 200 && reply.text.trim();
      },
    );
  const create = async (): Promise<string> =>
    JSON.parse(await put("session/create", { LockDelay: `${DELAY_MS}ms`, NodeChecks: [] })).ID;
  const holder = await create();
  const next = await create();
  assert.equal(await put(`kv/job?acquire=${holder}`), "true");
  const endedMs = performance.now();
  await put(`session/destroy/${holder}`);
  const isTaken = async (): Promise<boolean> => {
    if ((await put(`kv/job?acquire=${next}`)) === "false") return false;
    assert.ok(performance.now() - endedMs >= DELAY_MS, `the lock was free after ${performance.now() - endedMs} ms`);
    return true;
  };

  await (await group.leader()).signal("SIGKILL");
  await isTaken();
  for (const server of group.servers) await server.signal("SIGKILL");
  for (const server of group.servers) server.start();
  await eventually("the delay ends", isTaken);
});
