// Health checks that run in rounds (`check/round-clock.ts`) must know which round is due when a sleeping agent starts
// again. This reads what they need from the platform: the offset to the wall clock, and the time of the alarm.
import type { Waking } from "../check/round-clock.ts";
import type { Platform } from "../platform.ts";

/** How the agent's clock and alarm stand now. */
export const wakingOf = (platform: Pick<Platform, "now" | "wall" | "alarmWasAt">): Waking => ({
  offsetMs: Math.round(platform.wall() - platform.now()),
  alarmAt: platform.alarmWasAt?.() ?? null,
});
