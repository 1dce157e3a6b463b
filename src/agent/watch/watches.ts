// Runs the configured watches. Each calls its handler once at the start and then on every change, one call at a time.
// Waking from sleep is not a start.
// The retry loop is in client/watch/blocking-watch.ts, shared with the `watch` command.
import { watch as changesOf } from "../../client/watch/blocking-watch.ts";
import { hideInCommand } from "../../config/definitions/definition-display.ts";
import { hidePasswords } from "../../util/secrets.ts";
import type { WatchDefinition, WatchHandler } from "../../config/definitions/watch-definition.ts";
import type { Platform } from "../../platform.ts";
import type { Uint64 } from "../../types/records.ts";
import { stringifyJson } from "../../util/json.ts";
import { reasonOf } from "../../util/error-reason.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { ReceivedEvent } from "../recent-user-events.ts";
import { DeliveredValues, digestOf } from "./delivered-values.ts";
import { callHandler, type HandlerMeans } from "./watch-handler.ts";
import { watchedRead, type WatchDataSources } from "./watch-query.ts";

const MS_PER_SECOND = 1000;

/** Dependencies of `ConfiguredWatches`. */
export interface WatchesOptions extends HandlerMeans {
  platform: HandlerMeans["platform"] & Pick<Platform, "tables">;
  config: { readonly watches: readonly WatchDefinition[] };
  source: WatchDataSources;
  logger: Logger;
}

/** The watches of one agent. */
export class ConfiguredWatches {
  readonly #options: WatchesOptions;
  #stop: AbortController = new AbortController();

  constructor(options: WatchesOptions) {
    this.#options = options;
  }

  start(): void {
    this.reload(this.#options.config);
  }

  /** Replaces all watches. Every handler is called again, as in Consul. */
  reload({ watches }: WatchesOptions["config"]): void {
    this.stop();
    this.#stop = new AbortController();
    const table = watches.length === 0 ? undefined : this.#options.platform.tables?.table("watches");
    const delivered = table === undefined ? null : new DeliveredValues(table, watches);
    for (const [at, watch] of watches.entries()) void this.#follow(watch, at, delivered, this.#stop.signal);
  }

  /** Stops all watches. HTTP requests are aborted, but running programs are left to finish. */
  stop(): void {
    this.#stop.abort();
  }

  async #follow(
    watch: WatchDefinition,
    at: number,
    delivered: DeliveredValues | null,
    signal: AbortSignal,
  ): Promise<void> {
    const { source, logger, timers } = this.#options;
    const { type, handler } = watch;
    if (handler === null) return;
    // A watch with its own token gets no warning about hidden results, because its author has chosen what it sees.
    let mayWarn = watch.token === "";
    const changes = changesOf(watchedRead(watch, source, delivered?.get(at)), {
      signal,
      onAnswer({ filteredByAcls }) {
        if (!filteredByAcls || !mayWarn) return;
        mayWarn = false;
        logger.warn("ACLs hide results from a watch that names no token", { type, watch_handler: nameOf(handler) });
      },
      sleep: (ms) => timers.sleep(ms, signal),
      onError: (error, retryMs) =>
        logger.error("Watch errored", { type, error: reasonOf(error), retry: `${retryMs / MS_PER_SECOND}s` }),
    });
    for await (const { value, index } of changes) {
      const body = stringifyJson(value);
      const mark = delivered === null ? "" : markOf(watch, value, body);
      if (mark === delivered?.get(at)) continue;
      await this.#call(handler, body, index, signal);
      try {
        if (!signal.aborted) delivered?.set(at, mark);
      } catch (error) {
        logger.warn("failed to record a watch's call, so it may be repeated", { type, error: reasonOf(error) });
      }
    }
  }

  async #call(handler: WatchHandler, body: string, index: Uint64, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const fields = { watch_handler: nameOf(handler) };
    try {
      const output = await callHandler(handler, body, String(index), this.#options, signal);
      logger.debug("watch handler output", { ...fields, output });
    } catch (error) {
      if (!signal.aborted) logger.error("Failed to run watch handler", { ...fields, error: reasonOf(error) });
    }
  }
}

/** A watch of events goes on after the last one. The others compare their whole value. */
const markOf = ({ type }: WatchDefinition, value: unknown, body: string): string =>
  type === "event" ? ((value as ReceivedEvent[]).at(-1)?.ID ?? "") : digestOf(body);

function nameOf(handler: WatchHandler): string {
  if (handler.type === "http") return hidePasswords(handler.path);
  return hideInCommand(handler.type === "shell" ? [handler.command] : handler.args).join(" ");
}
