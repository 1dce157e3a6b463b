// The text that passes between machines and an invited Worker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatWorkerInvitation, parseWorkerInvitation } from "../../../src/features/invited-worker/invitation.ts";
import {
  decodeTunnelMessage,
  PartReader,
  proofOf,
  sendParts,
  type TunnelPart,
} from "../../../src/features/invited-worker/tunnel-messages.ts";

test("a Worker's invitation survives pasting, and no part of it passes for the whole", () => {
  const token = crypto.randomUUID();
  const invitation = {
    datacenter: "edge",
    primary: "dc1",
    address: "https://a.example",
    token,
    key: proofOf("server", token),
  };
  const text = formatWorkerInvitation(invitation);
  assert.deepEqual(parseWorkerInvitation(`\ufeff"${text.slice(0, 70)}\r\n${text.slice(70)}"\n`), invitation);
  for (let end = 0; end < text.length; end++) assert.equal(parseWorkerInvitation(text.slice(0, end)), null);
});

test("bodies of any length arrive whole, also after one that is too large", () => {
  const reader = new PartReader();
  const part = { type: "part", id: "large", path: "", data: new Uint8Array(17 * 1024 * 1024) } as const;
  assert.deepEqual(
    [false, true].map((isLast) => reader.read({ ...part, isLast })),
    [null, "too large"],
  );
  for (const length of [0, 1, 96 * 1024, 96 * 1024 + 1]) {
    const body = Uint8Array.from({ length }, (_, at) => at % 251);
    const read: unknown[] = [];
    sendParts(
      { send: (text) => read.push(reader.read(decodeTunnelMessage(text) as TunnelPart)) },
      `${length}`,
      "/",
      body,
    );
    assert.deepEqual(read.filter(Boolean), [body]);
  }
});

test("a malformed frame is refused", () => {
  for (const frame of ["", "null", "[]", '{"type":"welcome"}', '{"type":"part","id":"","path":"","data":"!"}'])
    assert.equal(decodeTunnelMessage(frame), null, frame);
});
