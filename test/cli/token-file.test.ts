// How commands follow their token file. system/clusters/lasting-commands.node.test.ts has real files and agents.
import assert from "node:assert/strict";
import { test } from "node:test";
import { rawRequest } from "../../src/cli/raw-request.ts";
import { TokenFile } from "../../src/cli/token-file.ts";
import type { Responder } from "../client/fake-agent.ts";
import { runCli } from "../support/commands.ts";
import { FakeIo, run, until } from "./fake-io.ts";

const OLD = "11111111-1111-1111-1111-111111111111";
const NEW = "22222222-2222-2222-2222-222222222222";
const write = (io: FakeIo, text: string | Uint8Array): void => void io.files.set("token", Buffer.from(text));

function following(): { io: FakeIo; file: TokenFile } {
  const io = new FakeIo([]);
  write(io, OLD);
  return { io, file: new TokenFile(io, "token", OLD, false) };
}

test("a new token counts at once, however an editor has saved it", async () => {
  for (const text of [NEW, `${NEW}\n`, `\ufeff${NEW}\r\n`, Buffer.from(`\ufeff${NEW}\r\n`, "utf16le")]) {
    const { io, file } = following();
    write(io, text);
    assert.equal(await file.token(), NEW);
  }
  const { io, file } = following();
  write(io, "a chosen secret");
  assert.equal(await file.token(), "a chosen secret");
});

const FAULTS: Record<string, (io: FakeIo) => unknown> = {
  missing: (io) => io.files.delete("token"),
  empty: (io) => write(io, "\n"),
  "half written": (io) => write(io, NEW.slice(0, 20)),
  "a command's whole output": (io) => write(io, `AccessorID: a\nSecretID: ${NEW}\n`),
};

for (const [state, spoil] of Object.entries(FAULTS)) {
  test(`a request waits for a file that is ${state} for a moment`, async () => {
    const { io, file } = following();
    spoil(io);
    const token = file.token();
    await until(() => io.sleeps.size === 2);
    write(io, NEW);
    io.advance(50);
    assert.deepEqual([await token, io.err, io.sleeps.size], [NEW, "", 0]);
  });

  test(`a file that stays ${state} delays one request, and gets one warning without a secret`, async () => {
    const { io, file } = following();
    spoil(io);
    const token = file.token();
    await until(() => io.sleeps.size === 2);
    io.advance(1000);
    assert.deepEqual([await token, await file.token(), await file.token()], [OLD, OLD, OLD]);
    assert.match(io.err, /^Warning: the token file token [a-z ]+, so the last token stays in use\.\n$/);
    write(io, NEW);
    assert.equal(await file.token(), NEW);
  });
}

test("a hung disk delays one request, and holds one read", async () => {
  const { io, file } = following();
  const disk = Promise.withResolvers<Uint8Array>();
  let reads = 0;
  io.readFile = () => (reads++, disk.promise);
  const first = file.token();
  await until(() => reads === 1);
  const second = file.token();
  io.advance(1000);
  assert.deepEqual([await first, await second, await file.token(), reads], [OLD, OLD, OLD, 1]);
  assert.equal(io.err, "");
  io.advance(10_000);
  await until(() => io.err !== "");
  assert.match(io.err, /^Warning: the token file token is slow to read[^\n]*\n$/);
  disk.resolve(Buffer.from(NEW));
  await until(() => reads === 2);
  assert.equal(await file.token(), NEW);
});

test("a read that began before the change does not answer for a later request", async () => {
  const { io, file } = following();
  const slow = Promise.withResolvers<Uint8Array>();
  let reads = 0;
  io.readFile = async () => (reads++ === 0 ? slow.promise : Buffer.from(NEW));
  void file.token();
  await until(() => reads === 1);
  const later = file.token();
  slow.resolve(Buffer.from(OLD));
  assert.equal(await later, NEW);
});

/** Rotates the token while the first request is on its way. */
function rotating(io: () => FakeIo): Responder {
  return ({ headers }) => {
    write(io(), NEW);
    return headers.get("X-Consul-Token") === NEW ? { body: "true" } : { status: 403, body: "ACL not found" };
  };
}

test("a request that is refused in the gap is repeated, with the flag or the variable", async () => {
  for (const [flag, env] of [
    [["-token-file=token"], {}],
    [[], { CONSUL_HTTP_TOKEN_FILE: "token" }],
  ] as const) {
    const io: FakeIo = new FakeIo(
      ["kv", "put", ...flag, "k", "v"],
      rotating(() => io),
    );
    io.env = env;
    write(io, OLD);
    assert.deepEqual([await runCli(io), io.err, io.agent.lines.length], [0, "", 2]);
  }
});

test("so is a request that `ui` or `debug` passes on, but only while the token changes", async () => {
  const io: FakeIo = new FakeIo(
    [],
    rotating(() => io),
  );
  write(io, OLD);
  const file = new TokenFile(io, "token", OLD, false);
  const agent = { address: "http://a", fetch: io.fetch };
  assert.equal((await rawRequest({ ...agent, token: () => file.token() }, "/v1/a", {})).status, 200);
  assert.equal((await rawRequest({ ...agent, token: OLD }, "/v1/a", {})).status, 403);
  assert.equal(io.agent.lines.length, 3);
});

test("a file that is empty from the start leaves the other token in force, without a wait", async () => {
  const { io, err } = await run("kv put -token-file=token -token=given k v", { "PUT /v1/kv/k": "true" }, (fake) =>
    write(fake, ""),
  );
  assert.deepEqual([io.agent.asked[0]?.headers.get("X-Consul-Token"), err], ["given", ""]);
});

test("a pipe is read once, also for a list", async () => {
  let reads = 0;
  const { io } = await run(
    "doctor -http-addr=a:1,b:1 -token-file=pipe",
    ({ url }) => (url.pathname === "/v1/status/leader" ? { body: '"a:2"' } : { status: 403 }),
    (fake) => {
      fake.stat = async () => ({ isDirectory: false, size: 0, isSpecial: true });
      fake.readFile = async () => Buffer.from(reads++ === 0 ? OLD : "");
    },
  );
  assert.equal(reads, 1);
  assert.deepEqual(new Set(io.agent.asked.map(({ headers }) => headers.get("X-Consul-Token"))), new Set([OLD]));
});
