// Notes in a plan which calling services lose the intention that allows or denies them.
import { quote } from "../../../util/quote.ts";
import { listIn } from "../bodies.ts";
import type { RecordBody, StackPlan } from "../types.ts";

const NAMED_MAX = 5;

const allows = (source: RecordBody): boolean =>
  source["Action"] === "allow" || listIn(source, "Permissions").some(({ Action }) => Action === "allow");
const nameOf = ({ Name, Peer }: RecordBody): string =>
  quote(String(Name)) + (Peer ? ` of peer ${quote(String(Peer))}` : "");

/**
 * It reads only the entry itself. A wildcard or the default may still decide for such a caller, and the note says so.
 */
export function addCallerImpact({ changes }: StackPlan): void {
  for (const { kind, name, before, after, notes } of changes) {
    if (kind !== "config" || !name.startsWith("service-intentions/")) continue;
    const left = new Map(listIn(after, "Sources").map((source) => [nameOf(source), allows(source)]));
    const note = (was: boolean, is: boolean | undefined, words: string): void => {
      const sources = listIn(before, "Sources").filter((source) => allows(source) === was);
      const callers = sources.map(nameOf).filter((caller) => left.get(caller) === is);
      const more = callers.length > NAMED_MAX ? ` and ${callers.length - NAMED_MAX} more` : "";
      if (callers.length > 0) notes.push(`calls from ${callers.slice(0, NAMED_MAX).join(", ")}${more} ${words}`);
    };
    note(true, false, "are no longer allowed");
    note(true, undefined, "lose their intention, and fail unless a wildcard or the default allows them");
    note(false, undefined, "are no longer denied by name, and pass if a wildcard or the default allows them");
  }
}
