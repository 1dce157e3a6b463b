// The commands for expiring keys and counters, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent, type TestAgent } from "../../runtimes/testing/index.ts";
import { run } from "./fake-io.ts";

const cli = (agent: TestAgent, line: string | string[]) =>
  run(line, ({ url, method, bytes }) =>
    agent.fetch(url.href, { method, body: method === "GET" ? undefined : (bytes as BodyInit) }),
  );
const deadline = async (agent: TestAgent, key: string) => (await agent.client.kv.get(key)).value?.ExpiresAt;
const hoursLeft = async (agent: TestAgent, key: string) =>
  Math.round((Date.parse((await deadline(agent, key))!) - Date.now()) / 3_600_000);

test("`kv put -ttl` takes a duration or seconds, and `kv get -detailed` and `watch` show the deadline", async () => {
  await using agent = await startTestAgent();
  assert.equal((await cli(agent, "kv put -ttl=2h -flags=4 a x")).out, "Success! Data written to: a\n");
  assert.equal((await cli(agent, "kv put -ttl=10800 -cas b")).code, 0);
  assert.deepEqual([await hoursLeft(agent, "a"), await hoursLeft(agent, "b")], [2, 3]);
  assert.match((await cli(agent, "kv put -ttl=1h -cas b")).err, /key already exists/);
  const at = await deadline(agent, "a");
  assert.match((await cli(agent, "kv get -detailed a")).out, RegExp(`^ExpiresAt +${at}\nFlags +4$`, "m"));
  assert.equal(JSON.parse((await cli(agent, "watch -type=key -key=a")).out).ExpiresAt, at);
  await cli(agent, "kv put a x");
  for (const line of ["kv get -detailed a", "watch -type=key -key=a"])
    assert.doesNotMatch((await cli(agent, line)).out, /ExpiresAt/);
});

test("`kv increment` prints the sum, and gives only a new key its TTL", async () => {
  await using agent = await startTestAgent();
  const outs = [];
  for (const flags of ["-ttl=2h", "", "-by=-5 -ttl=9h"]) outs.push((await cli(agent, `kv increment ${flags} n`)).out);
  assert.deepEqual([outs, await hoursLeft(agent, "n")], [["1\n", "2\n", "-3\n"], 2]);
  await cli(agent, "kv put n word");
  const { code, out, err } = await cli(agent, "kv increment n");
  assert.deepEqual([code, out], [1, ""]);
  assert.match(err, /not a decimal integer/);
});

test("a bad TTL or step sends nothing", async () => {
  const bad = (command: string, flag: string, values: string[]) =>
    values.map((value): [string, RegExp] => [`kv ${command} -${flag}=${value} a`, RegExp(`Invalid -${flag} .*: give`)]);
  for (const [line, message] of [
    ...["put", "increment"].flatMap((command) => bad(command, "ttl", ["", "0", "-5s", "500ms", "soon", "99999h"])),
    ...bad("increment", "by", ["", "0", "1.5", "1e3", "0x10", "9007199254740992"]),
    ["kv put -ttl=1h -acquire -session=s a", /A lock cannot have a TTL/],
    ["kv increment", /Missing KEY/],
    ["kv increment /a", /must not begin/],
  ] as [string, RegExp][]) {
    const { code, err, lines } = await run(line);
    assert.deepEqual([code, lines], [1, []], line);
    assert.match(err, message);
  }
});

test("against Consul, both commands fail and say why", async () => {
  const answer = { "PUT /v1/txn": { status: 400, body: 'Failed to parse body: json: unknown field "TTL"' } };
  for (const [line, message] of [
    ["kv put -ttl=1h a x", /has no expiring keys/],
    ["kv increment -ttl=1h a", /has no increment: count with "kv get/],
  ] as const) {
    const { code, err, lines } = await run(line, answer);
    assert.deepEqual([code, lines], [1, ["PUT /v1/txn"]]);
    assert.match(err, message);
  }
});

test("`kv export` and `kv import` leave expiring keys out, and count them", async () => {
  await using agent = await startTestAgent();
  for (const line of ["-ttl=1h t/a", "t/b", "-ttl=1h t/c"]) await cli(agent, `kv put ${line} x`);
  const { code, out, err } = await cli(agent, "kv export t/");
  assert.deepEqual([code, JSON.parse(out)], [0, [{ key: "t/b", flags: 0, value: "eA==" }]]);
  assert.match(err, /^Left out 2 expiring keys/);
  const only = await cli(agent, "kv export t/a");
  assert.equal(only.out, "[]\n");
  assert.match(only.err, /^Left out 1 expiring key:/);
  assert.equal((await cli(agent, "kv export t/b")).err, "");

  const listing = await (await agent.fetch("http://agent/v1/kv/t/?recurse")).text();
  assert.match((await cli(agent, ["kv", "import", "-prefix=copy", listing])).err, /^Left out 2 expiring keys/);
  assert.deepEqual((await agent.client.kv.keys("copy/")).value, ["copy/t/b"]);
});

test("`kv import` warns once of each field that it ignores, but not of the API's indexes", async () => {
  await using agent = await startTestAgent();
  const entries = [
    { key: "a", value: "", ttl: "1h", namespace: "" },
    { key: "b", value: "", ttl: 60, flag: 3 },
  ];
  const { code, err } = await cli(agent, ["kv", "import", JSON.stringify(entries)]);
  assert.deepEqual([code, (await agent.client.kv.keys("")).value], [0, ["a", "b"]]);
  assert.match(
    err,
    /^Ignored the field "ttl" of "a" and 1 more: .*kv put -ttl.*\nIgnored the field "flag" of "b": .*\n$/,
  );
  const listing = await (await agent.fetch("http://agent/v1/kv/?recurse")).text();
  assert.equal((await cli(agent, ["kv", "import", listing])).err, "");
});
