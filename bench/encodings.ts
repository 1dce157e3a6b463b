// Measures base64 in the agent and the client, and bigints in the client's JSON, in one process. With the path of
// another version's clone, both take turns and the ratio is printed.
//   node bench/encodings.ts [../other]
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

const TURNS = 31;

type Version = typeof import("../src/util/base64.ts") &
  typeof import("../src/client/json.ts") &
  typeof import("../src/client/kv/wire.ts");

async function load(root: string): Promise<Version> {
  const files = ["client/json.ts", "client/kv/wire.ts", "util/base64.ts"];
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(resolve(root, "src", file)).href)));
  return Object.assign({}, ...modules) as Version;
}
const versions = await Promise.all([resolve(import.meta.dirname, ".."), ...process.argv.slice(2)].map(load));

/** Takes the fastest turn, which other programs have disturbed least. */
function measure(what: string, calls: number, act: (version: Version) => unknown): void {
  const bestUs = versions.map(() => Infinity);
  for (let turn = 0; turn < TURNS; turn++)
    for (const [at, version] of versions.entries()) {
      const start = performance.now();
      for (let call = 0; call < calls; call++) act(version);
      bestUs[at] = Math.min(bestUs[at]!, ((performance.now() - start) * 1000) / calls);
    }
  const [own, other] = bestUs;
  const beside = other ? `; the other ${other.toFixed(2)} µs; ratio ${(own! / other).toFixed(2)}` : "";
  console.log(`${what}: ${own!.toFixed(2)} µs${beside}`);
}

for (const [size, calls] of [
  [10, 2000],
  [100, 2000],
  [40_000, 10],
] as const) {
  const bytes = crypto.getRandomValues(new Uint8Array(size));
  const entry = { Key: "k", Flags: 0, LockIndex: 0, CreateIndex: 1, ModifyIndex: 1, Value: bytes.toBase64() };
  measure(`the agent decodes ${size} bytes`, calls, ({ decodeBase64 }) => decodeBase64(entry.Value));
  measure(`the client decodes ${size} bytes`, calls, ({ decodeEntry }) => decodeEntry(entry));
  measure(`the client encodes ${size} bytes`, calls, ({ stringifyJson }) => stringifyJson({ Value: bytes }));
}

// Consul's locks have these flags.
const locks = Array.from({ length: 100 }, (_, at) => ({
  Key: `lock/${at}`,
  Flags: 3304740253564472344n,
  Value: "bWU=",
}));
const text = versions[0]!.stringifyJson(locks);
measure("the client reads 100 rows with bigints", 20, ({ parseJson }) => parseJson(text));
measure("the client writes 100 rows with bigints", 20, ({ stringifyJson }) => stringifyJson(locks));
