// What `filesOf` writes, `readFolder` reads back, also after git and other systems have had the files.
import assert from "node:assert/strict";
import { test } from "node:test";
import { filesOf } from "../../../src/features/stack/folder/write.ts";
import { bindingRuleName, idOf, type StackRecord } from "../../../src/features/stack/types.ts";
import { kvKeyProblem } from "../../../src/http/routes/kv.ts";
import { concat, text, utf8 } from "../../../src/util/bytes.ts";
import { Random } from "../../../src/util/random.ts";
import { recordsIn } from "./folder-files.ts";

const LEVELS = [
  "a A a a b b c . .git .env x~ #x# x.swp README.md Thumbs.db CON nul.txt com1 x. a:b a\\b * ? git~1".split(" "),
  ["", "a b", " a", "é", "e\u0301", "ß", "SS", "\u202e", "\n", "日本", "😀", "x".repeat(300)],
  ["__proto__", "constructor", "from_env", "key", "keys.json", '"', "${x}", "<&>", "\\u003c"],
].flat();
const TEXTS = ["", "x", "\n", "\r\n", "\r", "\ufeff", "\0", " ", "é", "{}", "${x}", "\\", '"', "\u2028", "a\0b\0", "<"];
const BYTES = [[0xff, 0xfe], [0xfe, 0xff], [0xe9], [0], [0x61, 0], [0x0d, 0x0a], Array<number>(9000).fill(0x0a)];
const SECRET = "hunter2-secret";

function randomRecords(seed: number): StackRecord[] {
  const random = new Random(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const some = <T>(most: number, make: () => T): T[] => Array.from({ length: random.below(most + 1) }, make);
  const word = () => pick(LEVELS) || "empty";
  const prose = () => some(3, () => pick(TEXTS)).join("");
  const meta = () => Object.fromEntries(some(2, () => [word().slice(0, 100), prose()]));
  const aclName = () => pick(["web", "con", "NUL", "README", "__proto__", "a-b", "x".repeat(128)]);
  const key = (): StackRecord => {
    const name = [word(), ...some(pick([1, 2, 40]), () => pick(LEVELS))].join("/");
    const marks = pick([{}, {}, { Flags: 7 }, { Flags: 2n ** 64n - 1n }]);
    const isSecret = random.below(10) === 0;
    const value = concat(some(3, () => (random.below(4) ? utf8(pick(TEXTS)) : Uint8Array.from(pick(BYTES)))));
    return {
      kind: "key",
      name,
      body: { Value: (isSecret ? utf8(SECRET) : value).toBase64(), ...marks },
      ...(isSecret && { secrets: [{ path: ["Value"], variable: "SECRET" }] }),
      ...(random.below(8) === 0 && { isSeed: true }),
    };
  };
  const others = (): StackRecord[] => {
    const Name = word().replace("*", "?");
    const Node = word().toLowerCase();
    const ID = word();
    const Rules = pick(["", 'acl = "read"', 'acl = "read"\r\n', '# é\nacl = "read"\n\n', '{"acl": "read"}']);
    const rule = { AuthMethod: aclName(), BindType: "templated-policy", BindName: "x", BindVars: { name: word() } };
    const Config = { a: { from_env: "HOME" }, b: { from_env: { literal: 1 } }, c: [SECRET], d: 2n ** 63n, e: null };
    const Checks = [{ CheckID: word(), Name: prose(), Definition: { HTTP: "http://a", Header: { "x-y": ["z"] } } }];
    return [
      { kind: "policy", name: aclName(), body: { Rules, ...pick([{}, { Description: prose(), Datacenters: ["a"] }]) } },
      { kind: "role", name: aclName(), body: { Description: prose(), Policies: [{ Name: aclName() }] } },
      { kind: "binding-rule", name: bindingRuleName(rule), body: rule },
      { kind: "auth-method", name: aclName(), body: { Type: "jwt", Config: { jwksurl: "https://a.example" } } },
      { kind: "config", name: `service-defaults/${Name}`, body: { Kind: "service-defaults", Name, Meta: meta() } },
      { kind: "config", name: "mesh/mesh", body: { Kind: "mesh" } },
      {
        kind: "config",
        name: "proxy-defaults/global",
        body: { Kind: "proxy-defaults", Name: "global", Config },
        secrets: [{ path: ["Config", "c", 0], variable: "SECRET" }],
      },
      { kind: "node", name: Node, body: { Address: "10.0.0.1", NodeMeta: meta(), ...pick([{}, { Checks }]) } },
      { kind: "service", name: `${Node}/${ID}`, body: { Node, Service: { ID, Service: Name, Meta: meta() }, Checks } },
      { kind: "url", name: pick([ID, "a-http-b"]), body: { Name: "a", URL: "http://b", Tags: [prose()] } },
      { kind: "query", name: pick([Name, ""]), body: { Service: { Service: ID }, Template: { Type: "t" } } },
    ];
  };
  const keys = some(60, key).filter(({ name }) => kvKeyProblem(name) === null);
  const idFor = (record: StackRecord) =>
    record.kind === "key" ? idOf(record) : idOf(record).replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  return [...new Map([...keys, ...some(4, others).flat()].map((record) => [idFor(record), record])).values()];
}

const byId = (records: readonly StackRecord[]) => new Map(records.map((record) => [idOf(record), record]));

/** What git checks out on Windows. */
const withCrlf = (bytes: Uint8Array): Uint8Array =>
  bytes.subarray(0, 8000).includes(0) ? bytes : Uint8Array.from([...bytes].flatMap((b) => (b === 10 ? [13, 10] : b)));

test("records with hostile names and values come back the same, from files that every system can hold", async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const records = randomRecords(seed);
    const files = filesOf(records);
    const spellings = new Map<string, string>();
    for (const [path, bytes] of files) {
      assert.ok(!text(bytes).includes(SECRET) && !text(bytes).includes(btoa(SECRET)), path);
      assert.ok(path.length < 200, path);
      assert.doesNotMatch(path, /[<>:"\\|?*\p{C}]|[. ](?:\/|$)|\/(?:\.|\/|(?:con|nul|com1)(?:[./]|$))/iu);
      for (const { index } of path.matchAll(/\/|$/g)) {
        const part = path.slice(0, index);
        const sort = index === path.length ? "file" : "folder";
        const folded = part.normalize("NFD").toUpperCase();
        assert.equal(spellings.get(folded) ?? `${sort} ${part}`, `${sort} ${part}`);
        spellings.set(folded, `${sort} ${part}`);
      }
    }
    const checkedOut = new Map(Array.from(files, ([path, bytes]) => [path, withCrlf(bytes)]));
    for (const folder of [files, checkedOut])
      assert.deepEqual(byId(await recordsIn(folder, { variables: { SECRET } })), byId(records), `seed ${seed}`);
  }
});

const keyOf = (name: string, value: string, more = {}): StackRecord => ({
  kind: "key",
  name,
  body: { Value: btoa(value), ...more },
});

test("an ordinary key is a file with a final line break, and only the rest goes into keys.json", () => {
  const files = filesOf([keyOf("a", "<1>"), keyOf("a/b", "2"), keyOf("c", "3\n", { Flags: 4 }), keyOf("d/", "")]);
  assert.deepEqual([...files.keys()], ["keys/a/b", "keys/c", "keys.json"]);
  assert.deepEqual([text(files.get("keys/a/b")!), text(files.get("keys/c")!)], ["2\n", "3\n\n"]);
  assert.equal(
    text(files.get("keys.json")!).replace(/\s/g, ""),
    '{"key":{"a":{"value":"<1>"},"c":{"flags":4},"d/":{"value":""}}}',
  );
});

test("5,000 keys in one folder and in keys.json come back", async () => {
  const records = Array.from({ length: 5000 }, (_, at) => keyOf(`many/${at}`, `${at}`, { Flags: at + 1 }));
  assert.deepEqual(byId(await recordsIn(filesOf(records))), byId(records));
});
