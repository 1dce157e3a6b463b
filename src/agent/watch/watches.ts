// Runs the configured watches. Each calls its handler once at the start and then on every change, one call at a time.
// The retry loop is in client/blocking-watch.ts, shared with the `watch` command.
import { watch as changesOf } from "../../client/blocking-watch.ts";
import { hidePasswords } from "../../config/definitions/definition-display.ts";
import type { WatchDefinition, WatchHandler } from "../../config/definitions/watch-definition.ts";
import type { Uint64 } from "../../types/records.ts";
import { stringifyJson } from "../../util/json.ts";
import { reasonOf } from "../../util/error-reason.ts";
import type { Logger } from "../telemetry/logger.ts";
import { callHandler, type HandlerMeans } from "./watch-handler.ts";
import { watchedRead, type WatchSource } from "./watch-query.ts";

const MS_PER_SECOND = 1000;

/** Dependencies of `ConfiguredWatches`. */
export interface WatchesOptions extends HandlerMeans {
  config: { readonly watches: readonly WatchDefinition[] };
  source: WatchSource;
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
    for (const watch of watches) void this.#follow(watch, this.#stop.signal);
  }

  /** Stops all watches. HTTP requests are aborted, but running programs are left to finish. */
  stop(): void {
    this.#stop.abort();
  }

  async #follow(watch: WatchDefinition, signal: AbortSignal): Promise<void> {
    const { source, logger, timers } = this.#options;
    const { type, handler } = watch;
    if (handler === null) return;
    const changes = changesOf(watchedRead(watch, source), {
      signal,
      sleep: (ms) => timers.sleep(ms, signal),
      onError: (error, retryMs) =>
        logger.error("Watch errored", { type, error: reasonOf(error), retry: `${retryMs / MS_PER_SECOND}s` }),
    });
    for await (const { value, index } of changes) await this.#call(handler, value, index, signal);
  }

  async #call(handler: WatchHandler, value: unknown, index: Uint64, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const fields = { watch_handler: nameOf(handler) };
    try {
      const output = await callHandler(handler, stringifyJson(value), String(index), this.#options, signal);
      logger.debug("watch handler output", { ...fields, output });
    } catch (error) {
      if (!signal.aborted) logger.error("Failed to run watch handler", { ...fields, error: reasonOf(error) });
    }
  }
}

function nameOf(handler: WatchHandler): string {
  return hidePasswords(
    handler.type === "http" ? handler.path : handler.type === "shell" ? handler.command : handler.args.join(" "),
  );
}
