// The agent's log: one line per event, in the hclog format that Consul's tools expect. Events go to the platform and to
// clients of `/v1/agent/monitor`.
import type { LogEvent, LogLevel, Platform } from "../../platform.ts";
import { escapeOf } from "../../util/json.ts";
import { LINE_BREAKERS } from "../../util/line-breakers.ts";

const LEVELS: readonly LogLevel[] = ["trace", "debug", "info", "warn", "error"];
const TAGS: Record<LogLevel, string> = {
  trace: "[TRACE]",
  debug: "[DEBUG]",
  info: "[INFO] ",
  warn: "[WARN] ",
  error: "[ERROR]",
};

/** Reports whether `level` meets the threshold `least`. */
export const atLeast = (level: LogLevel, least: LogLevel): boolean => LEVELS.indexOf(level) >= LEVELS.indexOf(least);

/** `2026-01-02T15:04:05.000Z [INFO]  agent.server: message: key=value`. */
export function formatText(event: LogEvent, wallMs: number): string {
  const time = new Date(wallMs).toISOString();
  let line = `${time} ${TAGS[event.level]} ${event.module}: ${event.message}`;
  if (event.fields !== undefined) {
    const fields = Object.entries(event.fields).map(([key, value]) => `${key}=${quoted(value)}`);
    if (fields.length > 0) line += `: ${fields.join(" ")}`;
  }
  // Escape control characters, so that user input cannot inject log lines or terminal sequences, or reorder a line.
  return line.replaceAll(LINE_BREAKERS, escaped);
}

function escaped(control: string): string {
  if (control === "\n") return String.raw`\n`;
  if (control === "\r") return String.raw`\r`;
  return (control > "\xff" ? "\\u" : "\\x") + control.charCodeAt(0).toString(16).padStart(2, "0");
}

/** Formats an event as one line of JSON, with hclog's keys. */
export function formatJson(event: LogEvent, wallMs: number): string {
  return JSON.stringify({
    "@level": event.level,
    "@message": event.message,
    "@module": event.module,
    "@timestamp": new Date(wallMs).toISOString(),
    ...event.fields,
  }).replaceAll(LINE_BREAKERS, escapeOf);
}

function quoted(value: unknown): string {
  const text = value instanceof Error ? value.message : typeof value === "string" ? value : JSON.stringify(value);
  return text === "" || /[\s"=]/.test(text) ? JSON.stringify(text) : text;
}

/** A message or a field may quote a request, which can be as long as a megabyte. */
const TEXT_CHARS_MAX = 16_384;

const cut = (text: string): string =>
  text.length <= TEXT_CHARS_MAX ? text : `${text.slice(0, TEXT_CHARS_MAX)}... (${text.length} characters)`;

function cutFields(fields: Record<string, unknown>): Record<string, unknown> {
  let kept = fields;
  for (const key in fields) {
    const value = fields[key];
    const text = value instanceof Error ? value.message : value;
    if (typeof text === "string" && text.length > TEXT_CHARS_MAX) kept = { ...kept, [key]: cut(text) };
  }
  return kept;
}

interface Follower {
  readonly least: LogLevel;
  readonly take: (event: LogEvent, wallMs: number) => void;
}

/** The log shared by all parts of an agent. */
export class Logs {
  readonly #platform: Pick<Platform, "report" | "wall">;
  readonly #followers = new Set<Follower>();
  #level: LogLevel = "info";
  /** Whether anybody reads debug lines. A hot path tests this before it builds one. */
  isDebugRead = false;

  constructor(platform: Pick<Platform, "report" | "wall">) {
    this.#platform = platform;
  }

  /** Takes the lowest level that the platform writes. */
  setLevel(level: LogLevel): void {
    this.#level = level;
    this.#noteReaders();
  }

  #noteReaders(): void {
    const levels = [this.#level, ...[...this.#followers].map(({ least }) => least)];
    this.isDebugRead = levels.some((least) => atLeast("debug", least));
  }

  /** Reports one event; `module` is a logger's name such as `agent.server`. */
  log(level: LogLevel, module: string, message: string, fields?: Record<string, unknown>): void {
    const bare: LogEvent = { type: "log", level, module, message: cut(message) };
    const event: LogEvent = fields === undefined ? bare : { ...bare, fields: cutFields(fields) };
    this.#platform.report(event);
    if (this.#followers.size === 0) return;
    const wallMs = this.#platform.wall();
    for (const follower of this.#followers) if (atLeast(level, follower.least)) follower.take(event, wallMs);
  }

  /** A logger for one module. */
  logger(module: string): Logger {
    return {
      trace: (message, fields) => this.log("trace", module, message, fields),
      debug: (message, fields) => this.log("debug", module, message, fields),
      info: (message, fields) => this.log("info", module, message, fields),
      warn: (message, fields) => this.log("warn", module, message, fields),
      error: (message, fields) => this.log("error", module, message, fields),
    };
  }

  /** Calls `take` for every event at level `least` or above. Returns a function that unsubscribes. */
  follow(least: LogLevel, take: (event: LogEvent, wallMs: number) => void): () => void {
    const follower: Follower = { least, take };
    this.#followers.add(follower);
    this.#noteReaders();
    return () => {
      this.#followers.delete(follower);
      this.#noteReaders();
    };
  }
}

type LogMethod = (message: string, fields?: Record<string, unknown>) => void;
/** Logs under one module's name. */
export interface Logger {
  trace: LogMethod;
  debug: LogMethod;
  info: LogMethod;
  warn: LogMethod;
  error: LogMethod;
}
