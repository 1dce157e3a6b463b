// Writes log lines to standard output, syslog and a file rotated by size and age (Consul: log_file, log_rotate_*).
import { fstatSync, writeSync } from "node:fs";
import { join } from "node:path";
import { isatty } from "node:tty";
import { inspect } from "node:util";
import type { SyslogConfig } from "../../../src/config/syslog.ts";
import type { LogEvent, LogLevel, ReportEvent } from "../../../src/platform.ts";
import { atLeast, formatJson, formatText } from "../../../src/agent/telemetry/logger.ts";
import { LogFile } from "./log-file.ts";
import { PipeOutput } from "./pipe-output.ts";
import type { Syslog } from "./syslog.ts";
import { ifAvailable } from "../host/system-answers.ts";

/** Where the log goes, and in which form. */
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

const STDOUT = 1;
const STDERR = 2;
/** Whether standard output is a terminal. */
const isTerminal: boolean = isatty(STDOUT);
/** Deno for Windows cannot describe a console or a pipe. */
const stdoutStats = ifAvailable(() => fstatSync(STDOUT));
const isStdoutStream = stdoutStats === null || stdoutStats.isFIFO() || stdoutStats.isSocket() || isTerminal;
let isReaderGone = false;
let stdoutPipe: PipeOutput | null | undefined;

/** Null for a file or a terminal, on Windows, whose pipes always block, and in a thread, which has no descriptor. */
function pipeOf(descriptor: 1 | 2): PipeOutput | null {
  const stats = process.platform === "win32" ? null : ifAvailable(() => fstatSync(descriptor));
  if (stats === null || !(stats.isFIFO() || stats.isSocket())) return null;
  return process.stdout.fd === STDOUT ? PipeOutput.of(descriptor) : null;
}

/** Opened on first use, because a program that only imports this file owns its streams. */
function logPipe(): PipeOutput | null {
  if (stdoutPipe === undefined) stdoutPipe = pipeOf(STDOUT);
  return stdoutPipe;
}

/** Writes a line to standard error, without waiting for a reader. */
export function printError(line: string): void {
  const pipe = pipeOf(STDERR);
  if (pipe === null) console.error(line);
  else pipe.write(`${line}\n`);
}

/**
 * For a process that is only an agent. With a full pipe, the runtime's own report of a crash would be lost, or would
 * keep the process from ending.
 */
export function takeOverOutput(): void {
  PipeOutput.ownProcess();
  // At the exit, the streams are finished in the order of their opening, and the report belongs after the log.
  logPipe();
  const pipe = pipeOf(STDERR);
  if (pipe === null) return;
  const crash = (error: unknown): void => {
    pipe.writeAtExit(`==> Unhandled error: ${inspect(error)}\n`);
    process.exit(1);
  };
  process.on("uncaughtException", crash).on("unhandledRejection", crash);
}

/** An agent outlives the reader of its log. The stream's error follows, and would end a program that embeds one. */
function afterWrite(error?: Error | null): void {
  if (!error || isReaderGone) return;
  isReaderGone = true;
  process.stdout.on("error", () => {});
}

/**
 * Writes to standard output. If that is a file on a full disk, the text is simply dropped. `process.stdout` would crash
 * the agent, or on Deno buffer all later output in memory.
 */
export function print(text: string): void {
  if (isReaderGone) return;
  try {
    const pipe = logPipe();
    if (pipe !== null) pipe.write(text);
    else if (isStdoutStream) process.stdout.write(text, afterWrite);
    else writeSync(STDOUT, text);
  } catch {
    // There is nowhere to report the error.
  }
}

const loss = (lines: number): LogEvent => ({
  type: "log",
  level: "warn",
  module: "agent",
  message: "dropped log lines, because nobody read standard output",
  fields: { lines },
});
const lossAsJson = (lines: number): string => `${formatJson(loss(lines), Date.now())}\n`;
const lossAsText = (lines: number): string => `${formatText(loss(lines), Date.now())}\n`;

export class LogSink {
  #options: LogSinkOptions;
  #file: LogFile | null;
  #syslog: Syslog | null = null;

  /** @throws OperationalError when the file cannot be written to. */
  constructor(options: LogSinkOptions) {
    this.#options = options;
    const path = options.file.endsWith("/") ? join(options.file, "consul.log") : options.file;
    this.#file = path === "" ? null : new LogFile({ ...options, path, mode: 0o640 });
    const pipe = logPipe();
    if (pipe !== null) pipe.describeLoss = options.json ? lossAsJson : lossAsText;
  }

  /** Also sends the lines to syslog from now on. */
  async openSyslog(config: SyslogConfig): Promise<Syslog> {
    const { Syslog } = await import("./syslog.ts");
    return (this.#syslog = new Syslog(config, (error) =>
      this.report({
        type: "log",
        level: "error",
        module: "agent",
        message: "cannot write to syslog",
        fields: { error },
      }),
    ));
  }

  /** Closes the file. Later lines go only to standard output. */
  close(): void {
    this.#file?.close();
    this.#file = null;
    this.#syslog = null;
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
    // Syslog has its own fields for the time and the level.
    this.#syslog?.write(event.level, line.slice(this.#options.json ? 0 : line.indexOf("]") + 1).trim());
    try {
      this.#file?.write(line);
    } catch {
      // A log that cannot be written must not stop the agent: standard output still has the line.
    }
  }
}
