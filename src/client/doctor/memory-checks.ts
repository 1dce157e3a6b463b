// Judges the memory of a datacenter that cannot measure its heap, and accounts for it instead.
import { HELD_WARNING, heldText, MAKE_ROOM } from "../../types/held-memory.ts";
import type { AgentFacts } from "./facts.ts";
import type { Verdict } from "./finding.ts";

/** From here on, an ordinary registration may not fit. */
const FULL = 0.98;

/** Null on a platform without a budget. */
export function heldMemory({ Held }: AgentFacts): Verdict | null {
  if (Held === undefined) return null;
  const part = Held.Used / Held.Limit;
  if (part < HELD_WARNING) return [];
  const state = part < FULL ? "is filling up" : "is full, and new records are refused";
  return [
    {
      Severity: part < FULL ? "warning" : "critical",
      Problem: `The datacenter's memory ${state}: ${heldText(Held)}.`,
      Remedy: MAKE_ROOM,
      Commands: ["proconsul catalog services", "proconsul services deregister -id <id>"],
    },
  ];
}
