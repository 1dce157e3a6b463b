// Parks blocking queries on one key and measures how long one write takes to reach them all. It uses bare sockets and
// one read buffer, because an HTTP client would cost more than the server.
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { processorMs, residentMiB } from "./load.ts";
import type { ServerUnderTest } from "./servers.ts";

const PATH = "/v1/kv/bench/0";
/** Fewer than a listen backlog holds. */
const CONNECTS_AT_ONCE = 200;
/** A server that uses no CPU time for this long has parked every query. */
const QUIET_MS = 100;

/** @param connection the value of the `Connection` header. @throws Error if a query fails or ends early. */
export async function wakeParked(
  { base, pid }: Pick<ServerUnderTest, "base" | "pid">,
  count: number,
  connection: string,
): Promise<{ lastMs: number; parkedMiB: number }> {
  const { hostname: host, port } = new URL(base);
  const index = (await fetch(base + PATH)).headers.get("x-consul-index");
  const request = `GET ${PATH}?index=${index}&wait=60s HTTP/1.1\r\nHost: ${host}\r\nConnection: ${connection}\r\n\r\n`;
  const done = Promise.withResolvers<number>();
  const buffer = Buffer.alloc(4096);
  let answered = 0;
  const callback = (): boolean => {
    if (buffer.toString("latin1", 9, 12) !== "200") done.reject(new Error(`a query failed: ${buffer.toString()}`));
    if (++answered === count) done.resolve(performance.now());
    // Stops reading, so that closed connections are not handled while the clock runs.
    return false;
  };
  const sockets: Socket[] = [];
  try {
    while (sockets.length < count) {
      const socket = connect({ host, port: Number(port), onread: { buffer, callback } }).on("error", done.reject);
      socket.write(request);
      // Lets the server accept them before more arrive.
      if (sockets.push(socket) % CONNECTS_AT_ONCE === 0) await (await fetch(base + PATH)).text();
    }
    await untilQuiet(pid);
    if (answered > 0) throw new Error(`${answered} queries ended before the write`);
    const parkedMiB = residentMiB(pid);
    const startedMs = performance.now();
    await fetch(base + PATH, { method: "PUT", body: String(startedMs) });
    return { lastMs: (await done.promise) - startedMs, parkedMiB };
  } finally {
    // A reset avoids TIME_WAIT, which would leave later rounds short of ports.
    for (const socket of sockets) socket.resetAndDestroy();
    await untilQuiet(pid);
  }
}

async function untilQuiet(pid: number): Promise<void> {
  for (let before = -1; before !== processorMs(pid); await sleep(QUIET_MS)) before = processorMs(pid);
}
