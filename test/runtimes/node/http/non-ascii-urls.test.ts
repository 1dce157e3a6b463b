// Non-ASCII bytes are percent-encoded before they reach node:http, but only in request targets.
import assert from "node:assert/strict";
import { test } from "node:test";
import { listenNodeHttp } from "../../../../runtimes/node/http.ts";
import { TargetEncoder } from "../../../../runtimes/node/http/non-ascii-urls.ts";
import { jsonReply } from "../../../../src/http/reply.ts";
import { RawConnection, requestBytes } from "../../../support/raw-http.ts";

const CHUNKED = "Host: h\r\nTransfer-Encoding: chunked\r\n\r\n";
/** Each input, and its output if that differs. */
const REQUESTS: readonly (readonly [sent: string, encoded?: string])[] = [
  ["GET /\xc3\xa9?a=\xc3\xa9 HTTP/1.1\r\nX: \xc3\xa9\r\n\r\n", "GET /%c3%a9?a=%c3%a9 HTTP/1.1\r\nX: \xc3\xa9\r\n\r\n"],
  [requestBytes("PUT", "/a", "\xc3\xa9\r\n\r\nGET /\xc3\xa9 HTTP/1.1\r\n\r\n")],
  [requestBytes("PUT", "/a", "\xff".repeat(300), [`X-Long: ${"\xff".repeat(300)}`])],
  [`PUT /a HTTP/1.1\r\n${CHUNKED}4;x=\xff\r\n\xff\r\n\xff\r\nB\r\n\r\n0\r\n\r\n\xff/\xffx\r\n0\r\nX: \xff\r\n\r\n`],
  [`\r\nPUT /\xff HTTP/1.1\r\n${CHUNKED}0\r\n\r\n`, `\r\nPUT /%ff HTTP/1.1\r\n${CHUNKED}0\r\n\r\n`],
];
const sent = REQUESTS.map(([one]) => one).join("");
const wanted = REQUESTS.map(([one, encoded = one]) => encoded).join("");

test("the URL encoder escapes only request targets, wherever the input is split", () => {
  const bytes = Buffer.from(sent, "latin1");
  for (let cut = 0; cut <= bytes.length; cut++) {
    const encoder = new TargetEncoder();
    const pieces = [bytes.subarray(0, cut), bytes.subarray(cut)].map((piece) => encoder.encode(piece));
    assert.equal(Buffer.concat(pieces).toString("latin1"), wanted, String(cut));
  }
  const encoder = new TargetEncoder();
  let out = "";
  for (const byte of bytes) out += encoder.encode(Buffer.from([byte])).toString("latin1");
  assert.equal(out, wanted, "byte by byte");
});

test("a request whose length is ambiguous passes through the URL encoder unchanged", () => {
  for (const header of ["Content-Length: 1, 1", "Content-Length:\r\n 3", `Content-Length:${" ".repeat(300)}3`]) {
    const odd = Buffer.from(`PUT /a HTTP/1.1\r\n${header}\r\n\r\n\xff\xff\xff`, "latin1");
    assert.equal(new TargetEncoder().encode(odd), odd, header);
  }
});

// Bun's node:http bypasses the stream, and agents on Bun do not use it.
test("node:http accepts encoded targets on a keep-alive connection", { skip: "Bun" in globalThis }, async () => {
  const listener = await listenNodeHttp(({ target }) => jsonReply(`"${target}"`), {
    address: "127.0.0.1",
    port: 0,
    connectionsPerClientMax: 0,
  });
  const client = new RawConnection(listener.port);
  for (const _ of [1, 2]) {
    client.write(requestBytes("PUT", "/\xc3\xa9", "\xff") + requestBytes("GET", "/a?\xc3\xa9"));
    for (const target of ["/%c3%a9", "/a?%c3%a9"]) assert.equal((await client.next())?.body.toString(), `"${target}"`);
  }
  client.close();
  await listener.close();
});
