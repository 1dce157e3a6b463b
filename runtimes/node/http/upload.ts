// Sends a request's body in slices, and finds out how much of it has arrived. A socket takes megabytes at once, so what
// has been written says little. Linux lists the bytes that the other side has not acknowledged: see proc_net(5).
import { readFile } from "node:fs/promises";
import type { ClientRequest } from "node:http";
import type { Sent } from "../../../src/cli/io.ts";
import { isPermitted } from "../lookup/resolver-files.ts";

/** Half a second on 256 kbit/s. */
const SLICE_BYTES = 16 * 1024;
const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
const ESTABLISHED = "01";

/** Writes a body and ends the request. `taken` gets the size of each slice that the system has taken. */
export function writeInSlices(request: ClientRequest, body: Uint8Array, taken: (bytes: number) => void): void {
  const write = (from: number): void => {
    const to = Math.min(from + SLICE_BYTES, body.length);
    if (to === body.length) return void request.end(body.subarray(from), () => taken(to - from));
    request.write(body.subarray(from, to), (error) => {
      if (error || request.destroyed) return;
      taken(to - from);
      write(to);
    });
  };
  write(0);
}

/** The body of one request. */
export class BodyUpload {
  #request: ClientRequest | null = null;
  #takenBytes = 0;

  /** Sends the body. After a redirect it is called again. */
  send(request: ClientRequest, body: Uint8Array): void {
    this.#request = request;
    this.#takenBytes = 0;
    writeInSlices(request, body, (bytes) => {
      if (this.#request === request) this.#takenBytes += bytes;
    });
  }

  /** Never rejects. */
  async sent(): Promise<Sent> {
    // Read first, so that the difference is never too high.
    const bytes = this.#takenBytes;
    const { localPort, remotePort } = this.#request?.socket ?? {};
    const queued = localPort && remotePort ? await unacknowledgedBytes(localPort, remotePort) : null;
    return { bytes: Math.max(0, bytes - (queued ?? 0)), isConfirmed: queued !== null };
  }
}

/** Null if the system does not say. */
async function unacknowledgedBytes(localPort: number, remotePort: number): Promise<number | null> {
  if (process.platform !== "linux") return null;
  const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
  const row = new RegExp(`:${hex(localPort)} [\\dA-F]+:${hex(remotePort)} ${ESTABLISHED} ([\\dA-F]+):`);
  for (const path of TABLES) {
    const found = isPermitted({ name: "read", path }) && row.exec(await readFile(path, "latin1").catch(() => ""));
    if (found) return Number.parseInt(found[1]!, 16);
  }
  return null;
}
