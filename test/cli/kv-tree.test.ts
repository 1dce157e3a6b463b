// `kv export` and `kv get -recurse` print a tree while it arrives.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { utf8 } from "../../src/util/bytes.ts";
import { FakeIo } from "./fake-io.ts";
import { runCli } from "../support/commands.ts";

/** Bun escapes such characters in the text of a raw template. */
const KEY = "é,]😀";
const ANSWER = utf8(String.raw`[
  {"Key": "a\"},{\\", "Flags": 18446744073709551615, "Value": "MQ=="},
  {"Key": "${KEY}", "Flags": 0, "Value": null},
  {"Key": "z", "Flags": 2, "Value": "Mw=="}
]`);
const EXPORT = String.raw`[
	{
		"key": "a\"},{\\",
		"flags": 18446744073709551615,
		"value": "MQ=="
	},
	{
		"key": "${KEY}",
		"flags": 0,
		"value": ""
	},
	{
		"key": "z",
		"flags": 2,
		"value": "Mw=="
	}
]
`;

/** Runs a command against an agent that sends these pieces. An error breaks the connection. */
async function run(line: string, pieces: (Uint8Array | Error)[]) {
  const io = new FakeIo(line.split(" "));
  let outBeforeEnd = "";
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const piece = pieces.shift();
    if (piece instanceof Error) controller.error(piece);
    else if (piece !== undefined) controller.enqueue(piece);
    else {
      outBeforeEnd = io.out;
      controller.close();
    }
  };
  const fetch = async (url: string) =>
    url.endsWith("/agent/self") ? Response.json({}) : new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
  const code = await runCli(Object.defineProperty(io, "fetch", { value: fetch }));
  return { code, out: io.out, err: io.err, outBeforeEnd };
}

test("`kv export` prints the same output however the response is chunked", async () => {
  for (let at = 0; at < ANSWER.length; at++) {
    const { code, out } = await run("kv export", [ANSWER.slice(0, at), ANSWER.slice(at)]);
    assert.deepEqual([code, out], [0, EXPORT], `at ${at}`);
  }
  assert.equal((await run("kv export", [utf8("[]")])).out, "[]\n");
});

test("`kv export` and `kv get -recurse` print keys before the response is complete", async () => {
  const bytes = () => Array.from(ANSWER, (byte) => Uint8Array.of(byte));
  assert.match((await run("kv export", bytes())).outBeforeEnd, /é/);
  const { out, outBeforeEnd } = await run("kv get -recurse", bytes());
  assert.equal(out, 'a"},{\\:1\né,]😀:\nz:3\n');
  assert.match(outBeforeEnd, /é/);
});

test("`kv export` fails on a truncated response, and leaves its output as invalid JSON", async () => {
  for (let at = 0; at < ANSWER.length; at++)
    for (const ending of [[], [new TypeError("terminated")]]) {
      const { code, out, err } = await run("kv export", [ANSWER.slice(0, at), ...ending]);
      assert.equal(code, 1, `at ${at}`);
      assert.match(err, /The output is incomplete/);
      assert.throws(() => JSON.parse(out));
    }
});

test("`kv export` fails if ACLs hide keys, unless a part is enough", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  await using agent = await startTestAgent({ config: { acl } });
  for (const key of ["app/open/a", "app/closed/b"]) await agent.client.kv.put(key, "x");
  await agent.client.acl.policy.create({ Name: "p", Rules: 'key_prefix "app/open/" { policy = "read" }' });
  const { SecretID } = await agent.client.acl.token.create({ Policies: [{ Name: "p" }] });
  const exported = async (...args: string[]) => {
    const io = Object.defineProperty(new FakeIo(["kv", "export", ...args]), "fetch", { value: agent.fetch });
    return { code: await runCli(io), out: io.out, err: io.err };
  };
  const token = `-token=${SecretID}`;
  for (const args of [[token, "app/"], [token, "app/closed/"], [token], ["app/"], []]) {
    const { code, out, err } = await exported(...args);
    assert.deepEqual([code, out], [1, ""], args.join(" "));
    assert.match(err, /ACLs hide .*-allow-partial/);
  }
  for (const args of [["app/open/"], ["-allow-partial", "app/"]])
    assert.deepEqual(JSON.parse((await exported(token, ...args)).out), [
      { key: "app/open/a", flags: 0, value: "eA==" },
    ]);
  assert.equal((await exported(token, "app/open/none/")).out, "[]\n");
});
