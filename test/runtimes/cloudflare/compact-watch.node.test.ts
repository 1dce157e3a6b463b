// Compact streams let a datacenter sleep, and then go on without a gap and without a message for each watch.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { compactPath, CompactReader, keyNames, shown } from "../../http/compact-reader.ts";
import { eventually } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

async function start(t: TestContext, bindings: Record<string, string> = {}): Promise<LocalWorker> {
  const worker = await LocalWorker.start({ code, bindings });
  t.after(() => worker.stop());
  return worker;
}

test("a Durable Object with replicas sleeps under 1,000 watches, which then send only their changes", async (t) => {
  const worker = await start(t, { REPLICA_REGIONS: "weur" });
  const streams: CompactReader[] = [];
  for (const stem of "abcd") {
    const path = compactPath([...keyNames(250, stem), `health/service/${stem}?passing=&_=1`, "kv/"], "&stale");
    streams.push(new CompactReader(await worker.fetch(path)));
    assert.equal((await streams.at(-1)!.take(252)).filter(({ Event }) => Event === "state").length, 251);
  }
  const made = await worker.json<number>("/test/instances");
  await worker.letSleep();
  await worker.put("/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service: { Service: "d" } });
  assert.deepEqual(await streams[3]!.news(1), ["change health/service/d?passing=&_=1 put"]);
  await worker.letSleep();
  await eventually("the Worker confirms each stream", () => streams.every(({ messages }) => messages.length > 0));
  for (const [at, stem] of [..."abcd"].entries()) {
    assert.deepEqual(streams[at]!.messages[0], { Event: "progress", ID: "", LastContact: 0 });
    await worker.put(`/v1/kv/${stem}249`, "new");
    assert.deepEqual(await streams[at]!.news(1), [`change kv/${stem}249 new`]);
  }
  assert.equal(await worker.json<number>("/test/instances"), made + 2);
  for (const stream of streams) await stream.close();
});

test("each watch sends one first message, also if the object sleeps half-way through them", async (t) => {
  const worker = await start(t);
  const [state] = await new CompactReader(await worker.fetch(compactPath(["kv/a"], "&once"))).take(1);
  const names = keyNames(80, "a%20%26%25");
  const since = `&since=${names.map((_, at) => (at % 2 === 0 ? state!.ID : "-"))}`;
  const socket = new TestSocket(worker.base.replace("http", "ws") + compactPath(names, since));
  const next = async (): Promise<string> => {
    const message = shown(JSON.parse(await socket.next()));
    if (message !== "progress") return message;
    socket.send("next");
    return next();
  };
  const seen: string[] = [];
  while (seen.length < names.length) {
    if (seen.push(await next()) === 20) await worker.letSleep();
    socket.send("next");
  }
  assert.deepEqual(seen.sort(), names.map((name, at) => `${at % 2 === 0 ? "progress" : "state"} ${name}`).sort());
  await worker.put(`/v1/${names[0]}`, "x");
  assert.equal(await next(), `change ${names[0]} x`);
  // This change waits in the object's memory, which the sleep drops.
  await worker.put(`/v1/${names[1]}`, "y");
  await worker.letSleep();
  socket.send("next");
  assert.equal(await next(), `change ${names[1]} y`);
  socket.close();
});

test("a Worker refuses a stream that is too long or one too many, and frees those that are closed", async (t) => {
  const worker = await start(t);
  const ask = (chars: number) => worker.fetch(compactPath(keyNames(256, "x".repeat(chars))));
  for (const chars of [36, 115]) assert.equal((await ask(chars)).status, 414);
  const streams: CompactReader[] = [];
  while (streams.length < 9) {
    streams.push(new CompactReader(await ask(35)));
    assert.equal((await streams.at(-1)!.take(256)).length, 256);
  }
  assert.equal((await ask(1)).status, 429);
  for (const stream of streams) await stream.close();
  await eventually("the sockets are closed", async () => {
    await worker.text(compactPath(["kv/a"], "&once"));
    return (await worker.json<number>("/test/sockets")) === 0;
  });
  // workerd reports a client that has left only at the next write, so these would add up to the limit.
  for (let round = 0; round < 12; round++) {
    const stream = new CompactReader(await ask(1));
    await stream.take(256);
    await stream.close();
  }
});
