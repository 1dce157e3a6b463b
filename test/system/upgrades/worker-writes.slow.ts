// Deploys this version over the Worker of 0.8.0, back, and again, while clients write.
// Runner: every change
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { bundle, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually, pace } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { releasedWorker } from "./released-worker.ts";

const PAUSE_MS = 10;
const WRITES_BETWEEN = 30;

const set = (Key: string, text: string): object => ({ KV: { Verb: "set", Key, Value: btoa(text) } });

/** How each client makes its write number `n`. */
const WRITES: Record<string, (n: string) => [path: string, body: unknown]> = {
  keys: (n) => [`/v1/kv/keys/${n}`, n],
  pairs: (n) => ["/v1/txn", [set(`left/${n}`, n), set(`right/${n}`, n)]],
  instances: (n) => ["/v1/catalog/register", { Node: "box", Address: "127.0.0.1", Service: { Service: "db", ID: n } }],
  services: (n) => ["/v1/agent/service/register", { Name: "web", ID: n, Address: "127.0.0.1", Port: 80 }],
};

/** The numbers of each client's writes that the datacenter has. */
async function stored(worker: LocalWorker): Promise<Record<string, string[]>> {
  const values = async (folder: string): Promise<string[]> =>
    (await worker.json<{ Value: string }[]>(`/v1/kv/${folder}/?recurse`)).map(({ Value }) => atob(Value));
  const pairs = await values("left");
  assert.deepEqual(await values("right"), pairs, "a transaction is stored whole or not at all");
  return {
    keys: await values("keys"),
    pairs,
    instances: (await worker.json<{ ServiceID: string }[]>("/v1/catalog/service/db")).map((each) => each.ServiceID),
    services: Object.keys(await worker.json<object>("/v1/agent/services")),
  };
}

test("a Worker of 0.8.0 loses no acknowledged write in an upgrade and a rollback", async (t) => {
  const own = await bundle();
  const released = releasedWorker();
  // The first upgrade ends this hold.
  const bindings = { CONFIG: "max_format_version = 5" };
  const options = { bindings, dir: mkdtempSync(join(tmpdir(), "proconsul-upgrade-")), port: (await freePorts(1))[0] };
  let worker = await LocalWorker.start({ ...options, code: released });
  const writing = new AbortController();
  t.after(async () => {
    writing.abort();
    await worker.stop();
    rmSync(options.dir, { recursive: true, force: true });
  });

  const clients = Object.entries(WRITES).map(([name, write]) => ({ name, write, acknowledged: [] as string[] }));
  const loops = clients.map(async ({ write, acknowledged }) => {
    for (let n = 0; !writing.signal.aborted; n += 1) {
      const reply = await worker.put(...write(`${n}`)).catch(() => null);
      if (reply?.ok) acknowledged.push(`${n}`);
      await reply?.text().catch(() => {});
      await pace(PAUSE_MS);
    }
  });
  const moreWrites = (): Promise<unknown> => {
    const wanted = clients.map(({ acknowledged }) => acknowledged.length + WRITES_BETWEEN);
    const haveWritten = (): boolean => clients.every(({ acknowledged }, at) => acknowledged.length >= wanted[at]);
    return eventually("every client writes", haveWritten);
  };

  await moreWrites();
  for (const code of [own, released, own]) {
    await worker.stop();
    worker = await LocalWorker.start({ ...options, code });
    await moreWrites();
  }
  writing.abort();
  await Promise.all(loops);

  const found = await stored(worker);
  for (const { name, acknowledged } of clients) {
    t.diagnostic(`${name}: ${acknowledged.length} writes`);
    const lost = acknowledged.filter((n) => !found[name].includes(n));
    assert.deepEqual(lost, [], `${name} were lost`);
  }
});
