// Reports that the table of idempotency keys is full: as a metric, in the log and to `doctor`.
import type { StateStore } from "../../state/store.ts";
import { type FullKeys, fullKeysText, SEND_FEWER_KEYS } from "../../types/full-keys.ts";
import type { Counter } from "../../util/metric-instruments.ts";
import type { ServerOptions } from "../server-options.ts";

const WARN_EVERY_MS = 60_000;
const RECENT_MS = 15 * 60_000;

interface RefusalsHost extends Pick<ServerOptions, "log" | "meter" | "platform"> {
  readonly server: { readonly state: StateStore };
}

/** The keys for which this server, as the leader, had no room. */
export class KeyRefusals {
  readonly #host: RefusalsHost;
  readonly #counter: Counter;
  #warned: { readonly atMs: number; readonly use: FullKeys } | null = null;
  #lastMs = 0;

  constructor(host: RefusalsHost) {
    this.#host = host;
    this.#counter = host.meter.counter(
      "idempotency.full",
      "Counts the idempotency keys that the leader had no room for",
    );
  }

  add(): void {
    const { platform, server, log } = this.#host;
    const atMs = (this.#lastMs = platform.now());
    this.#counter.add(1);
    if (this.#warned !== null && atMs - this.#warned.atMs < WARN_EVERY_MS) return;
    const use = server.state.keptKeys;
    this.#warned = { atMs, use };
    log("warn", `The table of idempotency keys is full: ${fullKeysText(use)}. ${SEND_FEWER_KEYS}`);
  }

  /** What the table held at the last warning. Null if there has been room for 15 minutes. */
  get recent(): (FullKeys & { AgoMs: number }) | null {
    const AgoMs = Math.round(this.#host.platform.now() - this.#lastMs);
    return this.#warned !== null && AgoMs < RECENT_MS ? { ...this.#warned.use, AgoMs } : null;
  }
}
