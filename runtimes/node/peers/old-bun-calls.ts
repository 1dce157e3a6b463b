// Calls outside a stream on Bun before 1.4, each on a socket of its own. There, `node:http` is built on `fetch`, which
// would send them to the environment's proxy.
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { unlessAborted } from "../../../src/host/unless-aborted.ts";
import type { Peers } from "../../../src/platform.ts";
import { SingleCall } from "../../../src/rpc/link/single-call.ts";
import { CERTIFICATE_REQUIRED } from "../../../src/rpc/tls-policy.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { text } from "../../../src/util/bytes.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { ReplyReader } from "../checks/reply-reader.ts";
import { dial } from "./dialler.ts";
import { readBody } from "./call-body.ts";

/** Calls other agents. */
export const singleCalls: Peers = {
  async call(address, path, body, timeoutMs, _sending, _datacenter, tracker) {
    const givenUp = new AbortController();
    const late = tracker === undefined ? AbortSignal.timeout(Math.ceil(timeoutMs)) : givenUp.signal;
    const socket = await dial(address, { timeoutMs }).catch((cause: unknown) => {
      throw new OperationalError("unreachable", reasonOf(cause), { cause });
    });
    const progress = new SingleCall(
      () => performance.now(),
      () => givenUp.abort(),
      tracker,
    );
    try {
      return await unlessAborted(post(socket, address, path, body, progress), late);
    } catch (cause) {
      if (late.aborted) throw new OperationalError("timeout", `${address}: no answer in time`);
      if (cause instanceof OperationalError && cause.code === "unreachable") throw cause;
      throw new OperationalError("outcome-unknown", `${address}: ${reasonOf(cause)}`, { cause });
    } finally {
      socket.destroy();
    }
  },
};

async function post(
  socket: Socket,
  address: string,
  path: string,
  body: Uint8Array,
  progress: SingleCall,
): Promise<Uint8Array> {
  const reader = new ReplyReader(socket);
  const headers = `Host: ${address}\r\nContent-Type: application/octet-stream\r\nContent-Length: ${body.length}`;
  socket.write(Buffer.concat([Buffer.from(`POST ${path} HTTP/1.1\r\n${headers}\r\n\r\n`), body]));
  const head = await reader.head();
  const chunks = Readable.from(reader.body(head)).on("data", ({ length }: Uint8Array) => progress.received(length));
  const bytes = await readBody(chunks);
  if (head.status === CERTIFICATE_REQUIRED)
    throw new OperationalError("unreachable", `${address}: ${text(bytes)}`, { subcode: "own-certificate" });
  if (head.status !== 200)
    throw new OperationalError("outcome-unknown", `it answered ${head.status}`, { subcode: "foreign-peer" });
  return bytes;
}
