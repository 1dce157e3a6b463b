// Checks that the wrapper enforces each limit. Otherwise the tests inside it would prove nothing.
import assert from "node:assert/strict";
import { createServer, type ServerResponse } from "node:http";
import { after, before, test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";

const PROGRAM = `
  export class DatacenterObject {
    constructor({ storage }) { this.storage = storage; }
    async fetch(request) {
      const { sql } = this.storage;
      const { pathname, searchParams } = new URL(request.url);
      const [to, count] = [searchParams.get("to"), Number(searchParams.get("count"))];
      const times = (call) => Promise.allSettled(Array.from({ length: count }, call));
      if (pathname === "/sql") return Response.json(sql.exec(searchParams.get("q")).toArray());
      if (pathname === "/alarm") await this.storage.setAlarm(Date.now() + 1e6);
      if (pathname === "/fetch") return Response.json((await times(() => fetch(to))).map(({ reason }) => reason?.message ?? "ok"));
      if (pathname === "/connect") {
        const { connect } = await import("cloudflare:sockets");
        await times(async () => { const socket = connect(new URL(to).host); await socket.opened; await socket.close(); });
      }
      if (pathname === "/clock") {
        const start = Date.now();
        const fired = new Promise((resolve) => setTimeout(() => resolve(Date.now() - start), 1));
        for (let turn = 0; turn < 20000; turn++) crypto.getRandomValues(new Uint8Array(4096));
        return Response.json([Date.now() - start, performance.now() - start, await fired]);
      }
      if (pathname === "/fill") this.held = Array.from({ length: count }, () => new Array(131072).fill(0.5));
      return new Response("done");
    }
  }
  export default {
    fetch: (request, { DATACENTER }) =>
      DATACENTER.get(DATACENTER.idFromName("dc1")).fetch(request).catch((error) => new Response(error.message)),
  };`;
const code = { "index.js": PROGRAM };

let worker: LocalWorker;
let target = "";
const held: ServerResponse[] = [];
const server = createServer((request, response) => (request.url === "/held" ? held.push(response) : response.end()));
before(async () => {
  worker = await LocalWorker.start({ code });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  target = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
});
after(async () => {
  await worker.stop();
  server.close();
});
const sql = (query: string): Promise<string> => worker.text(`/sql?q=${encodeURIComponent(query)}`);

test("limits: rows and requests are counted, and refused at their caps until midnight", async () => {
  await sql("CREATE TABLE t (n INTEGER)");
  await worker.resetUsage();
  await sql("INSERT INTO t VALUES (1), (2), (3)");
  await sql("SELECT sum(n) FROM t");
  await worker.text("/alarm");
  const { rowsWritten, rowsRead, requests } = await worker.usage();
  assert.deepEqual({ rowsWritten, rowsRead, requests }, { rowsWritten: 4, rowsRead: 3, requests: 3 });
  await worker.setLimits({ rowsWritten: 4 });
  assert.match(await sql("DELETE FROM t"), /^Exceeded allowed rows written/);
  assert.match(await worker.text("/alarm"), /^Exceeded allowed rows written/);
  assert.equal(await sql("SELECT sum(n) AS n FROM t"), '[{"n":6}]');
  await worker.setLimits({ rowsRead: 6 });
  assert.match(await sql("SELECT 1"), /^Exceeded allowed rows read/);
  await worker.setLimits({ requests: 7 });
  assert.match(await worker.text("/"), /^Exceeded allowed volume of requests/);
  await worker.resetUsage();
  assert.equal(await sql("DELETE FROM t"), "[]");
  await worker.setLimits({ rowsWritten: 1e5, rowsRead: 1e5, requests: 1e5 });
});

test("limits: an event may make 50 calls, and six of them wait at once", async () => {
  const results = await worker.json<string[]>(`/fetch?count=52&to=${target}/`);
  assert.deepEqual(results, [...Array(50).fill("ok"), ...Array(2).fill("Too many subrequests.")]);
  await worker.resetUsage();
  await worker.text(`/connect?count=52&to=${target}/`);
  assert.equal((await worker.usage()).subrequests, 50);
  const eight = worker.json<string[]>(`/fetch?count=8&to=${target}/held`);
  for (const arrived of [6, 7, 8]) {
    await eventually(`${arrived} calls have arrived`, async () => held.length >= arrived);
    // A call that was not held back would arrive before this round trip ends.
    await worker.text("/");
    assert.equal(held.length, arrived);
    held[arrived - 6]?.end();
  }
  for (const response of held) response.end();
  assert.deepEqual(await eight, Array(8).fill("ok"));
});

test("limits: the clock stands still during a turn, and a late timer sees the time at which it was due", async () => {
  assert.deepEqual(await worker.json("/clock"), [0, 0, 1]);
});

test("limits: the heap is capped", async (t) => {
  const small = await LocalWorker.start({ code, limits: { heapMb: 64 } });
  t.after(() => small.stop());
  assert.equal(await small.text("/fill?count=20"), "done");
  assert.notEqual(await small.text("/fill?count=100").catch(String), "done");
});
