// Reads from the platform what a clock of rounds needs at a start.
import type { Waking } from "../check/round-clock.ts";
import type { Platform } from "../platform.ts";

/** How the agent's clock and alarm stand now. */
export const wakingOf = (platform: Pick<Platform, "now" | "wall" | "alarmWasAt">): Waking => ({
  offsetMs: Math.round(platform.wall() - platform.now()),
  alarmAt: platform.alarmWasAt?.() ?? null,
});
