// What the parts of the journal need from their server.
import type { JournalConfig } from "../../../config/config-types.ts";
import { ownTurn } from "../../../host/async-turns.ts";
import type { Timers } from "../../../host/timers.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import { traitsOf } from "../../../host/traits.ts";
import type { Platform } from "../../../platform.ts";
import type { ServerOptions } from "../../../server/server-options.ts";

/** The surroundings of a journal. */
export interface JournalHost extends Pick<ServerOptions, "log"> {
  readonly platform: Pick<Platform, "blobs" | "tables" | "compression" | "wall" | "now" | "host">;
  readonly timers: Timers;
  readonly journal: JournalConfig;
}

/** Lets other work run. A Durable Object does not pause, because it might be evicted before it continues. */
export function pause({ platform, timers }: JournalHost): Promise<void> {
  return traitsOf(platform).mayPause ? ownTurn(timers) : Promise.resolve();
}

/** How many rows a turn handles. Rows of the journal cost more than those of the store, so callers take a share. */
export const turnRows = ({ timers }: JournalHost): number => turnsOf(timers).rowsMax;

/** How many bytes of records one write or one read may hold in memory. A Durable Object has only 128 MB in all. */
export const heldBytesMax = ({ platform }: JournalHost): number =>
  (traitsOf(platform).storesRows ? 8 : 64) * 1024 * 1024;
