// A replay shows that a state once existed, but not that it is the newest: the archive may have lost its last objects.
// So the `backup` commands say what the end of the archive was checked against, and what could not be proven.
import type { Invocation } from "../../../cli/command.ts";
import { ArchiveDamaged } from "../archive/format.ts";
import { absence, checkedEnd } from "../archive/chain-runs.ts";
import type { ArchiveRun, ArchiveSurvey } from "../archive/list-contents.ts";
import type { OpenArchive } from "./archive-flags.ts";

/** Checks the end of each timeline among these runs, and prints where it is. Returns the damage. */
export async function checkEnds(
  call: Invocation,
  opened: OpenArchive,
  found: ArchiveSurvey,
  runs: readonly ArchiveRun[],
): Promise<string[]> {
  const { archive, claim } = opened;
  const absent = opened.timeline === "" ? absence(found, claim) : null;
  const damage = absent === null ? [] : [absent.message];
  for (const timeline of new Set(runs.map(({ record }) => record.timeline))) {
    const end = await checkedEnd(archive, found, timeline, claim);
    if (end instanceof ArchiveDamaged) damage.push(end.message);
    else printEnd(call, opened, found, timeline, end.index);
  }
  return damage;
}

/** Call it once the end of a timeline has passed all checks. @param index where it ends */
export function printEnd(
  call: Invocation,
  opened: OpenArchive,
  found: ArchiveSurvey,
  timeline: string,
  index: number,
): void {
  const { claim, status, unasked } = opened;
  const end = `Timeline ${timeline} ends at index ${index}.`;
  if (claim?.timeline === timeline && claim.storedIndex > 0) {
    call.print(`${end} Its servers have stored nothing newer.`);
    if (status?.LagMs !== 0) call.warn("The servers have newer writes that are not in the archive yet.");
    return;
  }
  if (found.isListed) call.print(`${end} The storage lists nothing newer.`);
  else call.print(`${end} The storage cannot list, so newer objects after a long gap cannot be ruled out.`);
  const why = status === null ? unasked : "its servers did not say how far they have stored it";
  call.print(`Not proven: that no objects were lost from its very end, because ${why}.`);
}
