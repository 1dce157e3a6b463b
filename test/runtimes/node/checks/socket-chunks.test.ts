import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { chunksOf } from "../../../../runtimes/node/checks/socket-chunks.ts";

test("a socket is read only a little ahead, and then to its end", async () => {
  let made = 0;
  const socket: Readable = new Readable({ read: () => socket.push(made < 100 ? Buffer.alloc(65_536, made++) : null) });
  const read = chunksOf(socket);
  let bytes = (await read())!.length;
  await setImmediate();
  assert.ok(made < 10, `${made}`);
  for (let chunk = await read(); chunk !== null; chunk = await read()) bytes += chunk.length;
  assert.equal(bytes, 100 * 65_536);
});

test("a socket that fails or is closed ends a waiting read, and a later one", async () => {
  for (const error of [new Error("reset"), undefined]) {
    const socket = new Readable({ read() {} });
    const read = chunksOf(socket);
    const waiting = read();
    socket.destroy(error);
    await assert.rejects(waiting, error ?? /Premature close/);
    await assert.rejects(read(), error ?? /Premature close/);
  }
});
