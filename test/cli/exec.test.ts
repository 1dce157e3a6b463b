import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeStore } from "../client/fake-store.ts";
import { FakeIo, until } from "./fake-io.ts";
import { runCli } from "../support/commands.ts";

const dir = "_rexec/session-1/";

/** Starts `exec`. The fake store handles sessions and keys, and this function answers the other requests. */
function start(words: string[]): { io: FakeIo; store: FakeStore; done: Promise<number>; events: string[] } {
  const store = new FakeStore();
  const events: string[] = [];
  const io = new FakeIo(["exec", ...words]);
  const fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
    const { pathname, search } = new URL(url);
    if (pathname === "/v1/agent/self") return Response.json({ Config: { Datacenter: "dc1" } });
    if (pathname.startsWith("/v1/event/fire/")) {
      events.push(`${pathname}${search} ${String(init.body)}`);
      return Response.json({ ID: "e1", Payload: null });
    }
    if (pathname.startsWith("/v1/kv/") && search.startsWith("?keys=")) {
      const read = await store.agent.fetch(url.replace("keys=", "recurse="), init);
      if (read.status === 404) return read;
      const keys = ((await read.json()) as { Key: string }[]).map(({ Key }) => Key);
      return Response.json(keys, { headers: read.headers });
    }
    return store.agent.fetch(url, init);
  };
  Object.defineProperty(io, "fetch", { value: fetch });
  return { io, store, done: runCli(io), events };
}

/** Skips the delay before the event is fired. */
async function fired({ io, events }: { io: FakeIo; events: string[] }): Promise<void> {
  await until(() => [...io.sleeps].some(({ until: at }) => at === 200));
  io.advance(200);
  await until(() => events.length === 1);
}

test("`exec` uploads its job and fires an event, then exits if no node responds", async () => {
  const run = start(["-node=^n", "echo", "hi"]);
  const { io, store, done, events } = run;
  await until(() => store.entries.has(`${dir}job`));
  assert.deepEqual(store.sessions.get("session-1"), { Name: "Remote Exec", Behavior: "delete", TTL: "15s" });
  assert.equal(store.entries.get(`${dir}job`)?.Session, "session-1");
  assert.deepEqual(JSON.parse(atob(store.entries.get(`${dir}job`)?.Value ?? "")), { Command: "echo hi", Wait: 2e9 });
  await fired(run);
  assert.deepEqual(events, ['/v1/event/fire/_rexec?node=%5En {"Prefix":"_rexec","Session":"session-1"}']);
  await until(() => store.blocked === 1);
  io.advance(2_000);
  assert.equal(await done, 0);
  assert.equal(io.out, "0 / 0 node(s) completed / acknowledged\n");
  assert.deepEqual([store.entries.size, store.sessions.size], [0, 0]);
});

test("`exec` shows the nodes' output, and exits with 2 if one node fails", async () => {
  const run = start(["-verbose", "-shell=false", "uptime", "-p"]);
  const { io, store, done } = run;
  await until(() => store.entries.has(`${dir}job`));
  assert.deepEqual(JSON.parse(atob(store.entries.get(`${dir}job`)?.Value ?? "")), {
    Args: ["uptime", "-p"],
    Wait: 2e9,
  });
  await fired(run);
  for (const [key, value] of [
    ["n1/ack", ""],
    ["n2/ack", ""],
    ["n1/out/00000", "line 1\nline 2\n"],
    ["n2/out/00000", ""],
    ["n1/exit", "0"],
    ["n2/exit", "3"],
  ] as const) {
    await until(() => store.blocked === 1);
    store.put(dir + key, value);
  }
  await until(() => io.out.includes("n2: finished"));
  await until(() => store.blocked === 1);
  io.advance(2_000);
  assert.equal(await done, 2);
  assert.equal(
    io.out,
    `Uploaded remote execution spec
Fired remote execution event: e1
    n1: acknowledged event
    n2: acknowledged event
    n1: line 1
    n1: line 2
    n2: heartbeat received
==> n1: finished with exit code 0
==> n2: finished with exit code 3
2 / 2 node(s) completed / acknowledged
`,
  );
});

test("`exec` waits twice as long for a node that has acknowledged the job, then fails", async () => {
  const run = start(["-wait=1s", "true"]);
  const { io, store, done } = run;
  await until(() => store.entries.has(`${dir}job`));
  await fired(run);
  await until(() => store.blocked === 1);
  store.put(`${dir}n1/ack`, "");
  await until(() => [...io.sleeps].some(({ until: at }) => at === 2_200));
  io.advance(2_000);
  assert.equal(await done, 2);
  assert.equal(io.out, "0 / 1 node(s) completed / acknowledged\n");
});
