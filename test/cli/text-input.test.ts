// Every command reads text as editors save it, and names the cause of a mistake.
import assert from "node:assert/strict";
import { test } from "node:test";
import { textFiles } from "../../src/host/text-files.ts";
import { asciiFileText } from "../../src/config/file-text.ts";
import { MemoryBlobs } from "../../src/host/memory-store.ts";
import { type Ran, run } from "./fake-io.ts";

const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8 with a mark": (text) => Buffer.from(`\ufeff${text}`),
  "UTF-16LE with a mark": (text) => utf16(`\ufeff${text}`),
  "UTF-16BE with a mark": (text) => utf16(`\ufeff${text}`).swap16(),
  "UTF-16LE": utf16,
};

/** Runs a command with the same bytes in the file f and on standard input. */
const given = (line: string | string[], bytes: Uint8Array | string): Promise<Ran> =>
  run(
    line,
    ({ url }) => (url.pathname.startsWith("/v1/acl/") ? { status: 403 } : { body: "true" }),
    (io) => io.files.set("f", (io.input = typeof bytes === "string" ? Buffer.from(bytes) : bytes)),
  );

const EXPORT = '[\n{"key": "café", "flags": 0, "value": "eA=="}]';
const READERS: readonly [line: string, text: string][] = [
  ["kv import @f", EXPORT],
  ["kv import -", EXPORT],
  ["kv put -base64 k @f", "eA=="],
  ["config write f", 'Kind = "service-defaults"\nName = "café"'],
  ["services register -", 'service {\nname = "café" }'],
  ["intention create -file f", '{"SourceName": "a",\n"DestinationName": "café", "Action": "allow"}'],
  ["connect ca set-config -config-file=f", '{"Provider":\n"café"}'],
  ["acl policy create -name=p -rules=@f", '\nkey "café" { policy = "read" }'],
  ["acl auth-method create -name=m -type=jwt -config=@f", '{\n"BoundIssuer": "café"}'],
  ["acl set-agent-token default @f", "\ncafé"],
  ["acl bootstrap f", "\ncafé"],
];

for (const [line, text] of READERS)
  test(`${line} accepts UTF-16 and byte order marks, but refuses Windows-1252 and gives the line number`, async () => {
    const sent = async (bytes: Uint8Array | string): Promise<string[]> =>
      (await given(line, bytes)).io.agent.asked.map((asked) => `${decodeURI(asked.line)} ${asked.body}`);
    const plain = await sent(text);
    assert.match(plain.join(), /café|kv\/k x$/);
    for (const [name, encode] of Object.entries(ENCODINGS)) assert.deepEqual(await sent(encode(text)), plain, name);
    const refused = await given(line, Buffer.from(text.includes("é") ? text : `${text}\né`, "latin1"));
    assert.deepEqual([refused.code, refused.lines], [1, []]);
    assert.match(refused.err, /(?: f|standard input): line 2 is not UTF-8 but perhaps Windows-1252/);
  });

test("`kv put` stores a file's bytes unchanged", async () => {
  const bytes = utf16("\ufeffcafé");
  const { io } = await given("kv put k @f", bytes);
  assert.deepEqual(io.agent.asked[0]?.bytes, new Uint8Array(bytes));
});

test("a certificate may be UTF-16, or have a comment in Windows-1252", () => {
  assert.equal(asciiFileText(utf16("\ufeff-----BEGIN")), "-----BEGIN");
  assert.match(asciiFileText(Buffer.from("# Autorité\n-----BEGIN", "latin1")), /\n-----BEGIN$/);
});

test("peers.json may be UTF-16, but not Windows-1252", async () => {
  const files = textFiles(new MemoryBlobs());
  await files.write("peers.json", utf16("\ufeff[]"));
  assert.deepEqual(await files.read("peers.json"), new TextEncoder().encode("[]"));
  await files.write("peers.json", Buffer.from('["é"]', "latin1"));
  await assert.rejects(files.read("peers.json"), /raft\/peers\.json: line 1 is not UTF-8/);
});

const JSON_READERS = READERS.filter(([, text]) => /^[[{]/.test(text)).map(([line]) => line);
for (const line of [...JSON_READERS, "config write f", "services register f", "validate f"])
  test(`${line} reports a comment, a trailing comma and curly quotes in JSON`, async () => {
    for (const [text, cause] of [
      ['{\n"a": 1 // one\n}', /At 2:8: JSON allows no comments/],
      ['// one\n{"a": 1}', /At 1:1: JSON allows no comments/],
      ['{\n"a": [1],\n}', /At 2:9: JSON allows no comma before '\}'/],
      ["{\n“a”: 1}", /At 2:1: .*use straight double quotes/],
    ] as const) {
      const { code, lines, err } = await given(line, text);
      assert.deepEqual([code, lines], [1, []]);
      assert.match(err, cause);
    }
  });

const MISTAKES: readonly [line: string, text: string, cause: RegExp][] = [
  ["config write f", "Kind = “mesh”", /At 1:8: illegal char: use straight double quotes/],
  ["validate f", "node_name = 'a'", /At 1:13: illegal char: use straight double quotes/],
  ["validate f", 'node_name\u00a0= "a"', /At 1:10: illegal char: delete this invisible character/],
  ["kv import kv.json", "", /To read the file, write @kv\.json/],
  ["kv import f", "[]", /To read the file, write @f/],
  ["acl policy create -name=p -rules=app.hcl", "", /To read the file, write @app\.hcl/],
  ["kv import @f", '[{"key": "a", "flags": null, "value": ""}, {"key": 1}]', /entry 2 is not/],
  ["kv import @f", "\n", /the input is empty/],
  ["config write f", "", /the input is empty/],
];
for (const [line, text, cause] of MISTAKES)
  test(`${line} explains why the input ${JSON.stringify(text)} is invalid`, async () => {
    const { code, lines, err } = await given(line, text);
    assert.deepEqual([code, lines], [1, []]);
    assert.match(err, cause);
  });

test("an empty policy file is accepted with a warning", async () => {
  const { lines, err } = await given("acl policy create -name=p -rules=@f", "\n");
  assert.equal(lines.length, 1);
  assert.match(err, /^Warning: f is empty, so the policy has no rules/);
});
