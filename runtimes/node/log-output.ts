// Writes log lines to standard output and to a file rotated by size and age (Consul: log_file, log_rotate_*).
import { closeSync, fstatSync, openSync, readdirSync, renameSync, unlinkSync, writeSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { isatty } from "node:tty";
import type { LogEvent, LogLevel, ReportEvent } from "../../src/platform.ts";
import { atLeast, formatJson, formatText } from "../../src/agent/telemetry/logs.ts";
import { OperationalError } from "../../src/types/error.ts";

export interface LogSinkOptions {
  level: LogLevel;
  json: boolean;
  /** "" for none; a directory (ending in a slash) gets a file `consul.log`. */
  file: string;
  /** 0 for no limit. */
  rotateBytes: number;
  /** 0 for 24 hours. */
  rotateDurationMs: number;
  /** 0 keeps all rotated files, and a negative number keeps none. */
  rotateMaxFiles: number;
}

const DAY_MS = 24 * 3600_000;

const STDOUT = 1;
const stdoutStats = fstatSync(STDOUT);
const isStdoutStream = stdoutStats.isFIFO() || stdoutStats.isSocket() || isatty(STDOUT);

/**
 * Writes to standard output. If that is a file on a full disk, the text is simply dropped. `process.stdout` would crash
 * the agent, or on Deno buffer all later output in memory.
 */
export function print(text: string): void {
  try {
    if (isStdoutStream) process.stdout.write(text);
    else writeSync(STDOUT, text);
  } catch {
    // There is nowhere to report the error.
  }
}

export class LogSink {
  #options: LogSinkOptions;
  readonly #file: LogFile | null;

  /** @throws OperationalError when the file cannot be written to. */
  constructor(options: LogSinkOptions) {
    this.#options = options;
    this.#file = options.file === "" ? null : new LogFile(options);
  }

  /** A reload may change the level. */
  set level(level: LogLevel) {
    this.#options = { ...this.#options, level };
  }

  readonly report = (event: ReportEvent): void => {
    if (event.type === "log" && atLeast(event.level, this.#options.level)) this.#write(event);
  };

  #write(event: LogEvent): void {
    const now = Date.now();
    const line = `${this.#options.json ? formatJson(event, now) : formatText(event, now)}\n`;
    print(line);
    this.#file?.write(line, now);
  }
}

class LogFile {
  readonly #path: string;
  readonly #options: LogSinkOptions;
  #descriptor: number;
  #bytes = 0;
  #openedAt = Date.now();

  constructor(options: LogSinkOptions) {
    this.#options = options;
    this.#path = options.file.endsWith("/") ? join(options.file, "consul.log") : options.file;
    this.#descriptor = this.#open();
  }

  write(line: string, now: number): void {
    const { rotateBytes, rotateDurationMs } = this.#options;
    const isOld = now - this.#openedAt >= (rotateDurationMs || DAY_MS);
    if (isOld || (rotateBytes > 0 && this.#bytes + line.length > rotateBytes && this.#bytes > 0)) this.#rotate(now);
    try {
      this.#bytes += writeSync(this.#descriptor, line);
    } catch {
      // A log that cannot be written must not stop the agent: standard output still has the line.
    }
  }

  #open(): number {
    try {
      return openSync(this.#path, "a", 0o640);
    } catch (error) {
      throw new OperationalError(
        "storage-failed",
        `failed to open log file ${this.#path}: ${(error as Error).message}`,
        { cause: error },
      );
    }
  }

  #rotate(now: number): void {
    const suffix = extname(this.#path);
    const stem = this.#path.slice(0, this.#path.length - suffix.length);
    const old = this.#descriptor;
    try {
      renameSync(this.#path, `${stem}-${now}000000${suffix}`);
    } catch {
      // Another process has moved or deleted the file.
    }
    try {
      this.#descriptor = this.#open();
      // Close only once the new file is open. A stale descriptor could be reused, even for the Raft log.
      closeSync(old);
      this.#prune(stem, suffix);
    } catch {
      // A failed rotation must not stop the agent.
    }
    this.#bytes = 0;
    this.#openedAt = now;
  }

  #prune(stem: string, suffix: string): void {
    const { rotateMaxFiles } = this.#options;
    if (rotateMaxFiles === 0) return;
    const prefix = `${basename(stem)}-`;
    const old = readdirSync(dirname(stem))
      .filter(
        (name) =>
          name.startsWith(prefix) &&
          name.endsWith(suffix) &&
          /^\d+$/.test(name.slice(prefix.length, name.length - suffix.length)),
      )
      .sort();
    const kept = Math.max(0, rotateMaxFiles);
    for (const name of old.slice(0, Math.max(0, old.length - kept))) unlinkSync(join(dirname(stem), name));
  }
}
