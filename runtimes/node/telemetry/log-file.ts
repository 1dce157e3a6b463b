// A file of lines that is rotated by size and age, for the agent's log and the audit log.
import { Buffer } from "node:buffer";
import { closeSync, fstatSync, openSync, readdirSync, renameSync, unlinkSync, writeSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type { RotatedFile, RotatedFileOptions } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { withoutSecret } from "../../../src/util/shown-path.ts";
import { readableError } from "../file-error.ts";
import { ifAvailable } from "../host/system-answers.ts";

const DAY_MS = 24 * 3600_000;

/** An open log file. */
export class LogFile implements RotatedFile {
  readonly #path: string;
  readonly #options: RotatedFileOptions;
  /** False for a device or a pipe, such as /dev/stdout, which must not be renamed. */
  readonly #canRotate: boolean;
  #descriptor: number;
  #bytes: number;
  #openedAt = Date.now();
  /** The last write was cut short, so the next one starts a new line. */
  #isTorn = false;

  /** @throws OperationalError if the file cannot be opened. */
  constructor(options: RotatedFileOptions) {
    this.#options = options;
    this.#path = options.path;
    this.#descriptor = this.#open();
    const stats = ifAvailable(() => fstatSync(this.#descriptor));
    this.#canRotate = stats?.isFile() === true && !/^\/dev\/(std|fd\/)/.test(options.path);
    this.#bytes = stats?.size ?? 0;
    if (this.#canRotate) this.#prune();
  }

  write(line: string): void {
    const { rotateBytes, rotateDurationMs } = this.#options;
    const now = Date.now();
    const bytes = Buffer.from(this.#isTorn ? `\n${line}` : line);
    const isOld = now - this.#openedAt >= (rotateDurationMs || DAY_MS);
    const isFull = rotateBytes > 0 && this.#bytes + bytes.length > rotateBytes && this.#bytes > 0;
    // Two rotations in one millisecond must not get the same name.
    if (this.#canRotate && (isOld || isFull)) this.#rotate(Math.max(now, this.#openedAt + 1));
    const written = writeSync(this.#descriptor, bytes);
    this.#bytes += written;
    this.#isTorn = written < bytes.length;
    if (this.#isTorn) throw new OperationalError("disk-full", `${this.#path} took only a part of a line`);
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #open(): number {
    try {
      return openSync(this.#path, "a", this.#options.mode);
    } catch (error) {
      const message = `failed to open log file ${this.#path}: ${(error as Error).message}`;
      const readable = readableError(this.#path, error);
      throw new OperationalError("storage-failed", withoutSecret(message, this.#path, readable), {
        cause: readable.cause,
      });
    }
  }

  #rotate(now: number): void {
    const { stem, suffix } = nameParts(this.#path);
    const old = this.#descriptor;
    try {
      renameSync(this.#path, `${stem}-${now}000000${suffix}`);
    } catch {
      // Another process has moved or deleted the file.
    }
    try {
      this.#descriptor = this.#open();
      // Close the old file only once the new one is open. Otherwise a failed open would leave us writing to a closed
      // descriptor, whose number could be reused, even for the Raft log.
      closeSync(old);
    } catch {
      // A failed rotation must not stop the agent.
    }
    this.#prune();
    this.#bytes = 0;
    this.#openedAt = now;
  }

  #prune(): void {
    const { rotateMaxFiles } = this.#options;
    if (rotateMaxFiles === 0) return;
    const { stem, suffix } = nameParts(this.#path);
    const prefix = `${basename(stem)}-`;
    // Release 0.2.0 added no ".log" to a name without an extension. Its files count too.
    const endings = [suffix, extname(this.#path)];
    const isRotated = (name: string): boolean =>
      name.startsWith(prefix) && endings.includes(/^\d{19}(.*)$/.exec(name.slice(prefix.length))?.[1] ?? "/");
    try {
      const old = readdirSync(dirname(stem)).filter(isRotated).sort();
      const extra = Math.max(0, old.length - Math.max(0, rotateMaxFiles));
      for (const name of old.slice(0, extra)) unlinkSync(join(dirname(stem), name));
    } catch {
      // A file that cannot be deleted must not stop the agent.
    }
  }
}

/** A rotated file has the time between these two parts. As in Consul, a name without an extension gets ".log". */
function nameParts(path: string): { stem: string; suffix: string } {
  const extension = extname(path);
  return { stem: path.slice(0, path.length - extension.length), suffix: extension || ".log" };
}
