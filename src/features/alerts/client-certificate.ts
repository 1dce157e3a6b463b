// A client agent sends no alerts itself. So if its TLS certificate is about to expire, it sets a tag on its member in
// the gossip pool. The leader reads that tag and sends the alert.
import type { Agent } from "../../agent/agent.ts";
import type { Timer } from "../../host/timers.ts";
import type { FeaturePart } from "../../http/feature.ts";
import type { Platform } from "../../platform.ts";
import { showTag } from "./client-trouble.ts";

/** Its value is the expiry, in epoch milliseconds. It exists only while that is near. */
export const EXPIRY_TAG = "cert_ends";
const WEEK_MS = 7 * 86_400_000;
const CHECK_MS = 60_000;

/**
 * The earliest expiry of the agent's certificates that is near, or 0 for none. Near means within a week and in the last
 * tenth of the certificate's life. Every renewal is due before that tenth.
 */
export function nearExpiryMs(platform: Platform): number {
  const soon = (platform.tls?.expiries() ?? [])
    .filter(
      ({ expiresAtMs: endMs, startsAtMs = 0 }) =>
        endMs - platform.wall() < Math.min(WEEK_MS, (endMs - startsAtMs) / 10),
    )
    .map(({ expiresAtMs }) => expiresAtMs);
  return soon.length === 0 ? 0 : Math.min(...soon);
}

/** Returns the part that checks the certificates each minute, and sets or removes the tag. */
export function announceExpiry(agent: Agent): FeaturePart {
  const { platform, timers } = agent;
  let timer: Timer | null = null;
  const check = (): void => {
    timer = timers.after(CHECK_MS, check);
    showTag(agent, EXPIRY_TAG, String(nearExpiryMs(platform) || ""));
  };
  return { start: () => void (timer = timers.after(CHECK_MS, check)), stop: () => timers.cancel(timer) };
}
