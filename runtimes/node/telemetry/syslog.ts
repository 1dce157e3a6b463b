// Sends log lines to syslog. It never blocks or stops the agent: lines that cannot be sent are dropped.
import { spawn } from "node:child_process";
import type { SyslogConfig } from "../../../src/config/syslog.ts";
import type { LogLevel } from "../../../src/platform.ts";
import { hostname } from "../host/system-answers.ts";
import { udpSocketFor } from "../sockets/udp-socket.ts";

/** The tag and the severities are Consul's, so that existing syslog rules keep working. */
const TAG = "consul";
const SEVERITIES: Readonly<Record<LogLevel, number>> = { trace: 7, debug: 6, info: 5, warn: 4, error: 3 };
/** With its header, a message fits rsyslog's default limit. */
const LINE_BYTES_MAX = 7900;
const BACKLOG_BYTES_MAX = 1024 * 1024;
/** The pause after a failure, and how long closing may take. */
const RETRY_MS = 1000;
const CLOSE_MS = 1000;
const WARN_INTERVAL_MS = 60_000;

interface Channel {
  send(priority: number, line: string): void;
  /** Resolves once the pending lines are sent. */
  close(): Promise<unknown>;
}
type Failed = (why: string) => void;

/** A connection to syslog that reopens after a failure. */
export class Syslog {
  readonly #config: SyslogConfig;
  readonly #warn: Failed;
  #channel: Channel | null = null;
  #retryAtMs = 0;
  #warnAtMs = 0;

  /** @param warn called with the reason for a failure, at most once a minute */
  constructor(config: SyslogConfig, warn: Failed) {
    this.#config = config;
    this.#warn = warn;
  }

  /** @param line has no line break */
  write(level: LogLevel, line: string): void {
    if (performance.now() < this.#retryAtMs) return;
    try {
      this.#channel ??= this.#open();
      this.#channel.send(
        this.#config.facility * 8 + SEVERITIES[level],
        Buffer.from(line).toString("utf8", 0, LINE_BYTES_MAX),
      );
    } catch (error) {
      this.#failed((error as Error).message);
    }
  }

  async close(): Promise<void> {
    const channel = this.#channel;
    this.#channel = null;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    await Promise.race([channel?.close(), new Promise((resolve) => setTimeout(resolve, CLOSE_MS).unref())]);
  }

  #open(): Channel {
    const { to } = this.#config;
    const failed: Failed = (why) => {
      if (this.#channel === channel) this.#failed(why);
    };
    const channel = to.type === "unix" ? throughLogger(to.path, failed) : overUdp(to.host, to.port, failed);
    return channel;
  }

  #failed(why: string): void {
    const nowMs = performance.now();
    this.#channel?.close().catch(() => {});
    this.#channel = null;
    this.#retryAtMs = nowMs + RETRY_MS;
    if (nowMs < this.#warnAtMs) return;
    this.#warnAtMs = nowMs + WARN_INTERVAL_MS;
    this.#warn(why);
  }
}

/** The runtimes have no Unix datagram sockets, so util-linux's logger(1) does the sending. */
function throughLogger(path: string, failed: Failed): Channel {
  const options = ["--socket-errors=on", "--prio-prefix", "--size=8000", `--tag=${TAG}[${process.pid}]`];
  // Detached, it survives Ctrl-C and delivers the last lines. It ends when its input closes.
  const child = spawn("logger", [`--socket=${path}`, ...options], {
    stdio: ["pipe", "ignore", "pipe"],
    detached: true,
  });
  const broken = (why: string): void =>
    failed(
      `${why}. A Unix socket needs a syslog daemon and util-linux's logger; a udp:// syslog_address needs no logger`,
    );
  child.on("error", (error) => broken(error.message));
  child.stderr.on("data", (chunk: Buffer) => broken(chunk.toString().split("\n", 1).join()));
  child.stdin.on("error", () => {});
  const ended = new Promise((resolve) => child.once("close", resolve)).then(() => failed("logger has ended"));
  return {
    send(priority, line) {
      if (child.stdin.writableLength < BACKLOG_BYTES_MAX) child.stdin.write(`<${priority}>${line}\n`);
    },
    async close() {
      child.stdin.end();
      await ended;
    },
  };
}

/** Sends RFC 5424 messages, one in each datagram (RFC 5426). */
function overUdp(host: string, port: number, failed: Failed): Channel {
  const socket = udpSocketFor(host);
  const origin = `${hostname() || "-"} ${TAG} ${process.pid}`;
  // Connecting resolves the name once, instead of for each line.
  let sent = new Promise<void>((resolve) => {
    socket.once("connect", resolve).on("error", (error) => {
      failed(error.message);
      resolve();
    });
    socket.connect(port, host);
  });
  let backlog = 0;
  const transmit = (message: string): Promise<void> =>
    new Promise<void>((resolve, reject) => socket.send(message, (error) => (error ? reject(error) : resolve())))
      .catch((error: Error) => failed(error.message))
      .finally(() => (backlog -= message.length));
  return {
    send(priority, line) {
      if (backlog >= BACKLOG_BYTES_MAX) return;
      const message = `<${priority}>1 ${new Date().toISOString()} ${origin} - - ${line}`;
      backlog += message.length;
      sent = sent.then(() => transmit(message));
    },
    close: () => sent.then(() => socket.close()),
  };
}
