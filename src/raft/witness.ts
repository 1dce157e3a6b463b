// Witnesses: voters that keep votes and log for the others and have no state machine, so that two servers and a witness are a
// quorum of three (DESIGN.md, "Witnesses"). Speaking to one costs money or crosses the world, and it leads only when nobody else can.
//
// Two rules are here. A leader leaves a witness in peace as long as the other voters are enough to commit and to keep it in
// office, but for a word now and then, so that the witness is never far behind. And a witness campaigns when somebody asks for
// its vote whose log is older than its own, since entries may be committed that only it still holds; it then hands over to the
// first who holds them too. Neither changes what counts as a majority.
import type { RaftCore } from "./core.ts";
import type { Leadership } from "./leadership.ts";
import type { Progress } from "./progress.ts";

/** The others may be silent, or hold up commits, for this part of the election timeout before witnesses are needed. */
const PATIENCE_DIVISOR = 4;
/** A witness that is not needed hears of new entries so often, */
const BEHIND_MS = 1000;
/** and when there are none it is asked so often whether it is still there. */
const IDLE_MS = 60_000;

// Who has not answered this leader yet may be gone.
const contactOf = ({ isWitness, hasAnswered, lastContactMs }: Progress): number =>
  isWitness || !hasAnswered ? -Infinity : lastContactMs;
const matchOf = ({ isWitness, state, match }: Progress): number => (isWitness || state === "lost" ? 0 : match);

/** Looks, at every heartbeat, whether the other voters are enough: they answer, and hold what there was a moment ago. */
export function lookWhetherNeeded(core: RaftCore, lead: Leadership): void {
  const patienceMs = core.timings.electionTimeoutMs / PATIENCE_DIVISOR;
  const heldIndex = lead.reached(core, core.persistence.stableIndex, matchOf);
  if (heldIndex >= lead.awaited.index) lead.awaited = { index: core.log.lastIndex, sinceMs: core.now };
  lead.isWitnessNeeded =
    core.now - lead.awaited.sinceMs >= patienceMs || core.now - lead.reached(core, core.now, contactOf) >= patienceMs;
}

/** True when nothing is to be said to a witness now. */
export function isLeftInPeace(core: RaftCore, lead: Leadership, progress: Progress): boolean {
  const { match, state, hasAnswered, lastContactMs, spokeMs } = progress;
  if (lead.isWitnessNeeded || progress.leavingIndex !== 0) return false;
  // What was begun is brought to its end, if it answers.
  const isAnswering = hasAnswered && core.now - lastContactMs < core.timings.electionTimeoutMs;
  if (match < progress.owedIndex && isAnswering && state !== "lost") return false;
  return core.now - spokeMs < (match < core.log.lastIndex ? BEHIND_MS : IDLE_MS);
}
