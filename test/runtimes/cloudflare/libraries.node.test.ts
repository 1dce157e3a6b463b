// Compares the libraries that the Worker's build trims, in workerd, with the originals on Node.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { trimmedLibraries } from "../../../scripts/worker-libraries.ts";
import { fromPem, toPem } from "../../../src/features/ca/pki/encoding.ts";
import { loadPki } from "../../../src/features/ca/pki/index.ts";
import { Random } from "../../../src/util/random.ts";
import { run } from "./library-worker.ts";
import { LocalWorker } from "./local-worker.ts";

async function trimmed(contents: string, resolveDir: string): Promise<string> {
  const options = { bundle: true, write: false, format: "esm", logLevel: "silent" } as const;
  const { outputFiles } = await build({ ...options, stdin: { contents, resolveDir }, plugins: [trimmedLibraries] });
  return outputFiles[0]!.text;
}

const main = `import { answer } from "./library-worker.ts";
  export default { fetch: answer };
  class None {}
  export { None as DatacenterObject, None as CheckerObject, None as ReplicaObject, None as WitnessObject };`;
const worker = await LocalWorker.start({ code: { "index.js": await trimmed(main, import.meta.dirname) } });
after(() => worker.stop());

const inWorker = async (...call: Parameters<typeof run>): Promise<string[]> =>
  (await worker.put("/", call)).json() as Promise<string[]>;

/** Returns the share of the cases that are errors. */
async function compare(kind: Parameters<typeof run>[0], cases: string[]): Promise<number> {
  const [actual, expected] = [await inWorker(kind, cases), run(kind, cases)];
  for (const [at, each] of cases.entries()) assert.equal(actual[at], expected[at], each);
  return expected.filter((result) => result.startsWith("error")).length / cases.length;
}

test("every Unicode class has the same characters", async () => {
  const source = readFileSync(fileURLToPath(import.meta.resolve("re2js")), "utf8");
  const names = new Set(Array.from(source.matchAll(/(\w+): \(\) => new UnicodeRangeTable/g), ([, name]) => name));
  assert.ok(names.size > 200);
  const patterns = [...names, "Any", "Assigned"].flatMap((name) => [`\\p{${name}}`, `(?i)\\P{${name}}x`]);
  assert.equal(await compare("ranges", patterns), 0);
});

test("random patterns give the same matches, groups and errors", async () => {
  const random = new Random(1);
  const pieces =
    String.raw`a b ab abc é K 😀 . ^ $ \b \d \w \pL \p{Greek} \p{No_such} [a-c] [^é] [[:upper:]] [b-a] \Qa.\E
    ( ) (a|b) (abc|abd|é) (?P<n>a*) (?i) (?s) (?:ab) (?<=a) | * + ? *? {2} {1,3} {9999} \1 \x{41} \8`.split(/\s+/);
  const letters = [..."aaabbcdéKkK😀λ1 \n", "\ud800"];
  const some = (items: string[], most: number): string =>
    Array.from({ length: random.below(most) }, () => items[random.below(items.length)]).join("");
  // A long text takes other engines than a short one.
  const cases = Array.from({ length: 4000 }, (_, at) => `${some(pieces, 7)}\0${some(letters, at % 400 ? 12 : 40_000)}`);
  const errors = await compare("match", cases);
  assert.ok(errors > 0.1 && errors < 0.7, String(errors));
});

test("a certificate is read and written the same way, and so are damaged ones", async () => {
  const pki = await loadPki();
  const terms = { serial: 0x80ffn, notBeforeMs: Date.UTC(2020, 0), notAfterMs: Date.UTC(2060, 0) };
  const key = await pki.generateKey();
  const names = { dnsNames: ["web.test"], ipAddresses: ["10.0.0.1"], uris: ["spiffe://id.consul"] };
  const pem = await pki.createAuthority(key, { ...terms, ...names, commonName: "wéb", permittedDomains: ["test"] });
  const { der } = fromPem(pem, "CERTIFICATE")[0];
  const damaged = [...der].flatMap((byte, at) => (at % 3 ? [] : [der.with(at, byte ^ (at % 2 ? 1 : 18))]));
  const large = await pki.createAuthority(key, { ...terms, commonName: "x".repeat(20_000) });
  assert.equal(await compare("certificate", [pem, large]), 0);
  const errors = await compare(
    "certificate",
    damaged.map((bytes) => toPem("CERTIFICATE", bytes)),
  );
  assert.ok(errors > 0.1 && errors < 0.9, String(errors));
});

test("another version of a library is bundled whole", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-library-"));
  t.after(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, "re2js/build"), { recursive: true });
  writeFileSync(join(dir, "re2js/build/index.js"), 'console.log("untrimmed");');
  assert.match(await trimmed('import "./re2js/build/index.js";', dir), /untrimmed/);
});
