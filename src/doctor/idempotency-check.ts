// Checks whether a leader's table of idempotency keys has lately been full. A client sends such a key with a write, so
// that a repeat of the write is not applied twice.
import { fullKeysText, SEND_FEWER_KEYS } from "../types/full-keys.ts";
import type { AgentFacts } from "./facts.ts";
import type { CheckVerdict } from "./finding.ts";

/** Null if no server says so. */
export function idempotencyKeys({ Paces }: AgentFacts): CheckVerdict | null {
  const [full] = Paces.flatMap(({ Pace }) => Pace?.FullKeys ?? []).toSorted((a, b) => a.AgoMs - b.AgoMs);
  if (full === undefined) return null;
  return [
    {
      Severity: "warning",
      Problem: `The table of idempotency keys was full ${Math.round(full.AgoMs / 1000)} s ago: ${fullKeysText(full)}.`,
      Remedy: `${SEND_FEWER_KEYS} This finding ends after 15 minutes with room.`,
      Commands: full.Largest.AccessorID === "" ? [] : [`proconsul acl token read -id=${full.Largest.AccessorID}`],
    },
  ];
}
