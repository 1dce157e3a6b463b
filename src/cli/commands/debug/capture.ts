// Records the files of a `debug` archive. A file that cannot be captured is reported, and the others continue.
import { concat, text, utf8 } from "../../../util/bytes.ts";
import { parseJson, stringifyJson } from "../../../util/json.ts";
import type { AgentConnection } from "../../agent-address-and-token.ts";
import type { Invocation } from "../../command.ts";
import { errorText } from "../../error-text.ts";
import { lastingStream } from "../../lasting-stream.ts";
import { rawRequest } from "../../raw-request.ts";
import { redactLog, redactValue } from "./redact.ts";

/** What to record, and for how long. */
export interface CapturePlan {
  /** The values of `-capture`, such as "logs" or "pprof". */
  readonly targets: readonly string[];
  readonly durationMs: number;
  readonly intervalMs: number;
}

/**
 * The files that `-capture=state` records at each interval, and the API path of each. Those with `?stale` can be read
 * without a leader.
 */
const STATE = {
  "raft.json": "/v1/operator/raft/configuration?stale",
  "autopilot.json": "/v1/operator/autopilot/state",
  "usage.json": "/v1/operator/usage?stale",
};
/** How long requests may continue after the duration. It is longer than a server waits for a leader by default. */
const GRACE_MS = 15_000;
/** The most that is kept of the log, or of the metrics. There is a limit because the archive is built in memory. */
const STREAM_BYTES_MAX = 128 * 1024 * 1024;

/** A time for a file name, such as `2026-01-02T15-04-05Z`. */
export const timeName = (wallMs: number): string =>
  `${new Date(wallMs).toISOString().slice(0, 19).replaceAll(":", "-")}Z`;

/** One run of `debug`. It collects the archive's files in memory, by their names. */
export class Capture {
  readonly files: Map<string, Uint8Array> = new Map();
  /** Why files are missing or incomplete, by name. */
  readonly errors: Record<string, string> = {};
  readonly #call: Invocation;
  readonly #agent: AgentConnection;
  /** Ends the streams when the duration is over. */
  readonly #finished = new AbortController();
  /** Ends all other requests. */
  readonly #abandoned = new AbortController();

  constructor(call: Invocation, agent: AgentConnection) {
    this.#call = call;
    this.#agent = agent;
  }

  /** Records until the duration is over or the signal aborts. */
  async run({ targets, durationMs, intervalMs }: CapturePlan, signal: AbortSignal): Promise<void> {
    const { io } = this.#call;
    const work: Promise<void>[] = [];
    const wants = (target: string): boolean => targets.includes(target);
    if (wants("agent")) work.push(this.#json("agent.json", "/v1/agent/self"));
    if (wants("host")) work.push(this.#json("host.json", "/v1/agent/host"));
    if (wants("members"))
      work.push(
        this.#json("members.json", "/v1/agent/members"),
        this.#json("members-wan.json", "/v1/agent/members?wan=1"),
      );
    if (wants("logs")) work.push(this.#stream("consul.log", "/v1/agent/monitor?loglevel=trace", redactLog));
    if (wants("metrics")) work.push(this.#stream("metrics.json", "/v1/agent/metrics/stream", (lines) => lines));
    if (wants("pprof"))
      work.push(this.#file("profile.prof", `/debug/pprof/profile?seconds=${Math.floor(durationMs / 1000)}`));
    const takesTime = ["logs", "metrics", "pprof", "state"].some(wants);
    for (let leftMs = takesTime ? durationMs : 0; leftMs > 0 && !signal.aborted; leftMs -= intervalMs) {
      const folder = timeName(io.wall());
      if (wants("pprof")) work.push(this.#file(`${folder}/heap.prof`, "/debug/pprof/heap"));
      if (wants("state"))
        for (const [name, path] of Object.entries(STATE)) work.push(this.#json(`${folder}/${name}`, path));
      await io.sleep(Math.min(intervalMs, leftMs), signal);
    }
    this.#finished.abort();
    await Promise.race([Promise.all(work), io.sleep(GRACE_MS, AbortSignal.any([signal, this.#abandoned.signal]))]);
    this.#abandoned.abort();
    await Promise.all(work);
  }

  #json(name: string, path: string): Promise<void> {
    return this.#file(name, path, (bytes) => utf8(stringifyJson(redactValue(parseJson(text(bytes))), true)));
  }

  async #file(name: string, path: string, clean = (bytes: Uint8Array): Uint8Array => bytes): Promise<void> {
    // Each request gets its own signal, because Node warns about many listeners on one.
    const signal = AbortSignal.any([this.#abandoned.signal]);
    try {
      this.files.set(name, clean(new Uint8Array(await (await this.#get(path, signal)).arrayBuffer())));
    } catch (error) {
      this.#failed(name, signal.aborted ? "the capture ended before the agent answered" : errorText(error));
    }
  }

  /** Keeps the whole lines that arrived, even if the agent dies. */
  async #stream(name: string, path: string, clean: (lines: string) => string): Promise<void> {
    const { signal } = this.#finished;
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    try {
      for await (const chunk of lastingStream(this.#agent, async () => (await this.#get(path, signal)).body)) {
        chunks.push(chunk);
        if ((bytes += chunk.length) > STREAM_BYTES_MAX) throw new Error("it is too large, and was cut short");
      }
      throw new Error("the agent ended the stream early");
    } catch (error) {
      if (!signal.aborted) this.#failed(name, errorText(error));
    }
    const lines = text(concat(chunks));
    this.files.set(name, utf8(clean(lines.slice(0, lines.lastIndexOf("\n") + 1))));
  }

  async #get(path: string, signal: AbortSignal): Promise<Response> {
    const response = await rawRequest(this.#agent, path, { signal });
    if (!response.ok) throw new Error(`${response.status} (${(await response.text()).trim()})`);
    return response;
  }

  #failed(name: string, reason: string): void {
    const why = redactLog(reason);
    if (!Object.values(this.errors).includes(why)) this.#call.warn(`Could not capture ${name}: ${why}`);
    this.errors[name] = why;
  }
}
