// Reads the files that `snapshot save` writes. Each is a gzipped tar (util/snapshot-tar.ts) of the store's
// records, framed as in server/snapshots/snapshot-store.ts.
import type { CommandClient } from "../client/command-client.ts";
import { ClientError, type ReadOptions } from "../client/transport.ts";
import { FrameReader, startsAsFrames } from "../codec/snapshot-frame.ts";
import { decode } from "../codec/value.ts";
import { openSnapshotFile } from "../server/snapshots/pack-snapshot-file.ts";
import type { LeftOut } from "../types/left-out.ts";
import type { SnapshotRecord } from "../state/snapshot.ts";
import { slicesOf } from "../util/chunks.ts";
import { leftOutLines } from "../util/print-left-out.ts";
import { SnapshotTarReader } from "../util/snapshot-tar-reader.ts";
import type { SnapshotMeta } from "../util/snapshot-tar.ts";
import { CliError, type Invocation } from "./command.ts";
import { errorText } from "./error-text.ts";
import { withProgress } from "./progress.ts";
import { bytesOf, isPlace, localPath, readPlace } from "./snapshot-url.ts";
import { during, PayloadTransfer } from "./transfer.ts";

/** Passes bytes through unchanged. The stream fails at the end unless they form a complete snapshot. */
export function verifying(verified: (meta: SnapshotMeta) => void): TransformStream<Uint8Array, Uint8Array> {
  // The types of compression streams and byte streams disagree about shared memory.
  const gunzip = new DecompressionStream("gzip") as unknown as TransformStream<Uint8Array, Uint8Array>;
  const input = gunzip.writable.getWriter();
  const meta = readTar(gunzip.readable);
  // `flush` awaits this. An earlier failure must not become an unhandled rejection.
  meta.catch(() => {});
  return new TransformStream({
    async transform(chunk, controller) {
      await input.write(chunk).catch(() => {});
      controller.enqueue(chunk);
    },
    async flush() {
      await input.close().catch(() => {});
      verified(await meta);
    },
  });
}

/** Reads a file, a URL, or standard input for "-". @throws CliError */
export async function openSnapshot({ io }: Invocation, name: string): Promise<Uint8Array> {
  const path = localPath(name);
  if (path === "-") return io.stdin();
  try {
    if (!isPlace(path)) return await io.readFile(path);
    return await withProgress(
      io,
      () => ({ label: "Fetching the snapshot" }),
      () => readPlace(io, path),
    );
  } catch (error) {
    throw new CliError(`Error opening snapshot file: ${(error as Error).message}`, { cause: error });
  }
}

/** Gives `take` an agent's snapshot file as it arrives. @throws ClientError, or CliError if it stalls or breaks off. */
export function receiveSnapshot<T>(
  { io }: Invocation,
  { snapshot, transport }: CommandClient,
  options: ReadOptions,
  take: (file: ReadableStream<Uint8Array>) => Promise<T>,
): Promise<T> {
  return during(new PayloadTransfer(io, transport, "Receiving the snapshot"), async (transfer) => {
    const { value } = await transfer.ask((signal) => snapshot.save({ ...options, signal }));
    return take(transfer.receive(value));
  });
}

/** Fetches a whole snapshot file from an agent. @throws as `receiveSnapshot` */
export const fetchSnapshot = (call: Invocation, client: CommandClient): Promise<Uint8Array> =>
  receiveSnapshot(call, client, call.reads, bytesOf);

/** The records in our `state.bin`. @throws CliError or OperationalError if it is not ours or is damaged. */
export function* recordsOf(state: Uint8Array): Generator<SnapshotRecord, void, undefined> {
  if (!startsAsFrames(state)) throw new CliError("another program wrote its records");
  const frames = new FrameReader();
  // The first item is the snapshot's log position, not a record.
  for (const [at, payload] of frames.push(state).entries())
    yield* (decode(payload) as SnapshotRecord[]).slice(at === 0 ? 1 : 0);
  frames.finish();
}

/** Why a restore failed. A proxy refuses a large file with a page of HTML, where an agent would give advice. */
export function restoreErrorText(error: unknown): string {
  if (!(error instanceof ClientError) || error.status !== 413 || !/<html/i.test(error.message)) return errorText(error);
  return (
    "the file is too large for a proxy in front of the agent (413), and nothing has changed. Cloudflare accepts " +
    "100 MB below its Business plan. Raise that limit, or restore to servers on machines."
  );
}

/** Warns about the records that were left out when a snapshot was converted, as from Consul's format. */
export function warnLeftOut(call: Invocation, leftOut: readonly LeftOut[]): void {
  if (leftOut.length > 0) call.warn(["Left out:", ...leftOutLines(leftOut)].join("\n  "));
}

/** @throws OperationalError if the tar is incomplete, or CliError if it is not gzip. */
async function readTar(input: ReadableStream<Uint8Array>): Promise<SnapshotMeta> {
  const tar = new SnapshotTarReader();
  const reader = input.getReader();
  for (;;) {
    const { done, value } = await reader.read().catch((error: unknown) => {
      throw new CliError("not a snapshot: it is not compressed by gzip, or it is truncated or damaged", {
        cause: error,
      });
    });
    if (done) return tar.finish();
    tar.push(value);
  }
}

/**
 * Counts the services in a snapshot file that were registered as URLs, which the servers will call to check them after
 * a restore. It reads the state in slices, and never holds all of it.
 */
export async function urlsIn(file: Uint8Array): Promise<number> {
  const { isConsul, state } = await openSnapshotFile(file);
  if (isConsul) return 0;
  const ids = new Set<string>();
  const reader = new FrameReader();
  for await (const slice of slicesOf(state, 64 * 1024))
    for (const frame of reader.push(slice))
      for (const row of decode(frame) as SnapshotRecord[]) if (row.table === "urlChecks") ids.add(row.record.ServiceID);
  return ids.size;
}

/** The notice that a restore makes the datacenter call the URLs that `urlsIn` has counted. */
export const urlsText = (count: number): string =>
  `Registered URLs that this datacenter will call, with their checks' headers: ${count}.`;
