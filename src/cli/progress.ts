// The line that shows long work in a terminal: how much has moved, how fast, and how long the rest will take.
import type { CliIo } from "./io.ts";

/** The state of the work. Without `bytes`, the line shows only for how long it has had this label. */
export interface WorkProgress {
  readonly label: string;
  readonly bytes?: number | undefined;
  readonly totalBytes?: number | undefined;
  /** Some of the bytes may still be in a buffer of this machine. */
  readonly isUpperBound?: boolean;
}

/** The line appears only after this long, so quick work shows none. */
const DELAY_MS = 1000;
const REDRAW_MS = 250;
/** The rate is the average over this time, so it falls to 0 when nothing moves. */
const RATE_MS = 10_000;

/** Shows what `read` returns until the result is called. Null hides the line. Does nothing without a terminal. */
export function showProgress(io: CliIo, read: () => WorkProgress | null): () => void {
  if (io.statusLine === undefined || io.every === undefined) return () => {};
  const startedMs = io.now();
  let label: string | undefined;
  let labelledMs = startedMs;
  let samples: { atMs: number; bytes: number }[] = [];
  const draw = (): void => {
    const nowMs = io.now();
    const progress = read();
    if (progress === null) return io.statusLine!("");
    const { bytes = 0 } = progress;
    if (progress.label !== label || bytes < (samples.at(-1)?.bytes ?? 0)) {
      ({ label } = progress);
      labelledMs = nowMs;
      samples = [];
    }
    samples.push({ atMs: nowMs, bytes });
    while (samples.length > 2 && nowMs - samples[1]!.atMs >= RATE_MS) samples.shift();
    if (nowMs - startedMs < DELAY_MS) return;
    const spanMs = nowMs - samples[0]!.atMs;
    const bytesPerMs = spanMs < DELAY_MS ? null : (bytes - samples[0]!.bytes) / spanMs;
    io.statusLine!(progressText(progress, bytesPerMs, nowMs - labelledMs));
  };
  draw();
  const stop = io.every(REDRAW_MS, draw);
  return () => {
    stop();
    io.statusLine!("");
  };
}

/** Shows what `read` returns while `work` runs. */
export async function withProgress<T>(io: CliIo, read: () => WorkProgress | null, work: () => Promise<T>): Promise<T> {
  const stop = showProgress(io, read);
  try {
    return await work();
  } finally {
    stop();
  }
}

function progressText(progress: WorkProgress, bytesPerMs: number | null, elapsedMs: number): string {
  const { label, bytes, totalBytes, isUpperBound = false } = progress;
  if (bytes === undefined) return `${label}: ${timeText(elapsedMs)}`;
  let text = `${label}: ${isUpperBound ? "at most " : ""}${sizeText(bytes)}`;
  if (totalBytes) text += ` of ${sizeText(totalBytes)}`;
  const hasShare = totalBytes && !isUpperBound;
  if (hasShare) text += ` (${Math.floor((100 * bytes) / totalBytes)}%)`;
  if (bytesPerMs !== null) text += `, ${sizeText(1000 * bytesPerMs)}/s`;
  return hasShare && bytesPerMs ? `${text}, ${timeText((totalBytes - bytes) / bytesPerMs)} left` : text;
}

/** A size in decimal units, such as "1.2 MB". */
export function sizeText(bytes: number): string {
  if (bytes < 999.5) return `${Math.round(bytes)} B`;
  if (bytes < 999_500) return `${Math.round(bytes / 1e3)} kB`;
  return bytes < 999_950_000 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(2)} GB`;
}

/** A time such as "40 s" or "3 min 5 s". */
export function timeText(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  return minutes < 120 ? `${minutes} min ${seconds % 60} s` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
