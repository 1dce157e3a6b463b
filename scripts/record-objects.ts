// Records the data that a released version writes to its Durable Objects, and the answers that it gives:
//
//   node scripts/record-objects.ts test/system/upgrades/0.1.0.objects.json.br
//
// The released Worker fills its tables (test/system/upgrades/worker-data.ts) on Cloudflare's local runtime, with a client agent
// of the same version. The rows are then read from the runtime's files. The recording must never change after the
// release.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { brotliCompressSync, constants } from "node:zlib";
import { checkerName, type CheckerPlace } from "../runtimes/cloudflare/checker/checker-protocol.ts";
import { stringifyJson } from "../src/util/json.ts";
import { Leaf } from "../test/runtimes/cloudflare/leaf-process.ts";
import { eventuallyWorks } from "../test/support/eventually.ts";
import { LocalWorker } from "../test/runtimes/cloudflare/local-worker.ts";
import type { RecordedObject, Recording, RecordedValue } from "../test/system/upgrades/recorded-objects.ts";
import { releasedWorker } from "../test/system/upgrades/released-worker.ts";
import { releasedTool } from "../test/system/upgrades/released.ts";
import { answers, fill, VARIABLES } from "../test/system/upgrades/worker-data.ts";

const [target] = process.argv.slice(2);
if (target === undefined) {
  console.error("usage: node scripts/record-objects.ts <file>");
  process.exit(2);
}
const dir = mkdtempSync(join(tmpdir(), "proconsul-record-"));
const web = createServer((_request, response) => response.end("well"));
await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
const worker = await LocalWorker.start({ code: releasedWorker("0.1.0"), bindings: { ...VARIABLES }, dir });
const leaf = await Leaf.make({
  program: [process.execPath, releasedTool("0.1.0")],
  anchor: worker.base,
  node: "leaf",
  dc: "dc1",
  config: { services: [{ name: "leaf", port: 80, address: "leaf.example", check: { ttl: "24h", status: "passing" } }] },
});
try {
  await leaf.start();
  await fill(worker, `http://127.0.0.1:${(web.address() as AddressInfo).port}/`);
  await eventuallyWorks(
    "the agent's service is there",
    async () => (await worker.text("/v1/catalog/service/leaf")) !== "[]",
  );
  const asked = await answers(worker);
  const atMs = Date.now();
  await worker.stop();
  const recording: Recording = { atMs, objects: objectsIn(dir), answers: asked };
  const text = Buffer.from(stringifyJson(recording));
  const compressed = brotliCompressSync(text, {
    params: { [constants.BROTLI_PARAM_SIZE_HINT]: text.length, [constants.BROTLI_PARAM_LGWIN]: 24 },
  });
  writeFileSync(target, compressed);
  console.log(`${target}: ${text.length} bytes, ${compressed.length} compressed`);
} finally {
  await leaf.dispose();
  await worker.stop();
  web.close();
  rmSync(dir, { recursive: true, force: true });
}

/** Reads the Durable Objects from the runtime's files, keyed by name. */
function objectsIn(folder: string): Record<string, RecordedObject> {
  const objects: Record<string, RecordedObject> = {};
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".sqlite"));
  for (const file of files) {
    const database = new DatabaseSync(join(folder, file));
    const tables = database
      .prepare("SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '\\_%' ESCAPE '\\'")
      .all() as { name: string; sql: string }[];
    if (!tables.some(({ name }) => name === "meta")) continue;
    const meta = (key: string): string | undefined =>
      (database.prepare("SELECT v FROM meta WHERE k = ?").get(key) as { v: string } | undefined)?.v;
    const place = meta("place");
    const name = place === undefined ? meta("datacenter") : checkerName(JSON.parse(place) as CheckerPlace);
    if (name !== undefined)
      objects[name] = Object.fromEntries(tables.map((table) => [table.name, rowsOf(database, table)]));
    database.close();
  }
  return objects;
}

function rowsOf(database: DatabaseSync, { name, sql }: { name: string; sql: string }): RecordedObject[string] {
  const rows = database.prepare(`SELECT * FROM ${name}`).all();
  const shown = (value: unknown): RecordedValue =>
    value instanceof Uint8Array ? { bytes: Buffer.from(value).toString("base64") } : (value as RecordedValue);
  return { sql, rows: rows.map((row) => Object.values(row).map(shown)) };
}
