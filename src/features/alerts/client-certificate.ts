// A client agent has no receivers. So it tells the leader of a certificate that is not renewed, with a tag in the pool.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { FeaturePart } from "../../http/feature.ts";
import type { Platform } from "../../platform.ts";

/** Its value is the expiry, in epoch milliseconds. It exists only while that is near. */
export const EXPIRY_TAG = "cert_ends";
const WEEK_MS = 7 * 86_400_000;
const CHECK_MS = 60_000;

/** When a certificate expires, if that is soon. Otherwise 0. Every renewal is due before the last tenth. */
export function nearExpiryMs(platform: Platform): number {
  const soon = (platform.tls?.expiries() ?? [])
    .filter(
      ({ expiresAtMs: endMs, startsAtMs = 0 }) =>
        endMs - platform.wall() < Math.min(WEEK_MS, (endMs - startsAtMs) / 10),
    )
    .map(({ expiresAtMs }) => expiresAtMs);
  return soon.length === 0 ? 0 : Math.min(...soon);
}

/** The part that keeps the tag true. */
export function announceExpiry({ platform, timers, lan, moreTags }: Agent): FeaturePart {
  let timer: Timer | null = null;
  const check = (): void => {
    timer = timers.after(CHECK_MS, check);
    const value = String(nearExpiryMs(platform));
    const { [EXPIRY_TAG]: shown = "0", ...others } = lan.pool.self.tags;
    if (value === shown) return;
    if (value === "0") moreTags.delete(EXPIRY_TAG);
    else moreTags.set(EXPIRY_TAG, value);
    // The next check tries again.
    lan.pool.setTags(value === "0" ? others : { ...others, [EXPIRY_TAG]: value }).catch(() => {});
  };
  return { start: () => void (timer = timers.after(CHECK_MS, check)), stop: () => timers.cancel(timer) };
}
