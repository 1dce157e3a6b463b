// The commands for expiring keys and counters, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent, type TestAgent } from "../../runtimes/testing/index.ts";
import { runCli } from "../support/commands.ts";
import { FakeIo, run } from "./fake-io.ts";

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

test("`kv increment` prints the sum, and keeps the first TTL", async () => {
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

test("keys keep their expiry times through an export, a delete and an import", async () => {
  await using agent = await startTestAgent();
  for (const line of ["-ttl=1h -flags=7 t/a", "t/b", "-ttl=5h t/c"]) await cli(agent, `kv put ${line} x`);
  const { code, out } = await cli(agent, "kv export t/");
  assert.deepEqual([code, JSON.parse(out).map(({ flags }) => flags)], [0, ["7", 0, "0"]]);
  const listing = await (await agent.fetch("http://agent/v1/kv/t/?recurse")).text();
  for (const data of [out, listing]) {
    await cli(agent, "kv delete -recurse t/");
    const io = Object.defineProperties(new FakeIo(["kv", "import", data]), {
      fetch: { value: agent.fetch },
      wall: { value: Date.now },
    });
    assert.deepEqual([await runCli(io), io.err, (await agent.client.kv.get("t/a")).value?.Flags], [0, "", 7]);
    const left = [await hoursLeft(agent, "t/a"), await deadline(agent, "t/b"), await hoursLeft(agent, "t/c")];
    assert.deepEqual(left, [1, undefined, 5]);
  }
  const forConsul = await cli(agent, "kv export -skip-expiring t/");
  assert.deepEqual(JSON.parse(forConsul.out), [{ key: "t/b", flags: 0, value: "eA==" }]);
});

test("`kv import` brings back no expired key, and makes none permanent", async () => {
  const data = (ExpiresAt: unknown) =>
    JSON.stringify([
      { key: "a", value: "", ExpiresAt },
      { key: "b", value: "" },
    ]);
  const answer = {
    "PUT /v1/kv/b?flags=0": { body: "true" },
    "PUT /v1/txn": { status: 400, body: 'Failed to parse body: json: unknown field "TTL"' },
  };
  const expired = await run(["kv", "import", data("2001-01-01T00:00:00Z")], answer);
  assert.deepEqual([expired.code, expired.out, expired.err], [0, "Imported: b\n", "Left out 1 expired key.\n"]);
  for (const time of ["2001-01-01 00:00:00+01:00", "2001-01-01t00:00:00.5z"])
    assert.equal((await run(["kv", "import", data(time)], answer)).err, "Left out 1 expired key.\n");
  const atConsul = await run(["kv", "import", data(new Date(Date.now() + 1e7).toISOString())], answer);
  assert.deepEqual([atConsul.code, atConsul.out], [1, "Imported: b\n"]);
  assert.match(atConsul.err, /Only the permanent keys were imported/);
  for (const bad of ["soon", 60]) {
    const { code, lines } = await run(["kv", "import", data(bad)], answer);
    assert.deepEqual([code, lines], [1, []]);
  }
});

test("`kv import` refuses an entry with a TTL, and sends nothing", async () => {
  for (const field of [{ ttl: "1h" }, { TTL: 60 }, { ttl: "" }, { expiration_ttl: 60 }, { EX: 60 }]) {
    const entries = [
      { key: "a", value: "" },
      { key: "b", value: "", ...field },
    ];
    const { code, err, lines } = await run(["kv", "import", JSON.stringify(entries)]);
    assert.deepEqual([code, lines], [1, []]);
    assert.match(err, /"b" has the field .*kv put -ttl/);
  }
});

test("`kv import` warns once of each field that it ignores, but not of the API's indexes", async () => {
  await using agent = await startTestAgent();
  const entries = [
    { key: "a", value: "", note: "x", ttl: null, namespace: "" },
    { key: "b", value: "", note: 60, flag: 3 },
  ];
  const { code, err } = await cli(agent, ["kv", "import", JSON.stringify(entries)]);
  assert.deepEqual([code, (await agent.client.kv.keys("")).value], [0, ["a", "b"]]);
  assert.match(err, /^Ignored the field "note" of "a" and 1 more: .*\nIgnored the field "flag" of "b": .*\n$/);
  const listing = await (await agent.fetch("http://agent/v1/kv/?recurse")).text();
  assert.equal((await cli(agent, ["kv", "import", listing])).err, "");
});
