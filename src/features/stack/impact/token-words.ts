// Says what tokens gain and lose, in the words of a policy.
import { count, numbers, someOf } from "../../../causes/words.ts";
import type { AccessTarget, PermissionChange, PermissionChanges } from "../../../types/acl-preview.ts";
import { quote } from "../../../util/quote.ts";

const LEVELS = ["none", "read", "list", "write"];
const RIGHTS_MAX = 5;
const UNNAMED = new Set(["acl", "keyring", "mesh", "operator", "peering"]);

const isLoss = ({ Before, After }: PermissionChange): boolean => LEVELS.indexOf(After) < LEVELS.indexOf(Before);

function rightOf(change: PermissionChange): string {
  const { Resource, Before, After, Except, ExceptCount } = change;
  const target = ({ Name, IsPrefix }: AccessTarget): string =>
    UNNAMED.has(Resource) ? Resource : `${Resource}${IsPrefix ? "_prefix" : ""} ${quote(Name)}`;
  const more = ExceptCount > Except.length ? [`${numbers(ExceptCount - Except.length)} more`] : [];
  const except = ExceptCount === 0 ? "" : ` (except ${someOf([...Except.map(target), ...more])})`;
  // Who goes from write to nothing loses more than who goes from write to read.
  const levels = isLoss(change) ? (After === "none" && Before !== "read" ? `read and ${Before}` : Before) : After;
  return `${target(change)} ${levels}${except}`;
}

/** What is lost and what is gained, such as `lose: key_prefix "reports/" write`. */
export function phrasesOf({ Changes, ChangeCount }: PermissionChanges): string[] {
  const listOf = (verb: string, some: readonly PermissionChange[]): string[] => {
    const more = some.length > RIGHTS_MAX ? `, and ${numbers(some.length - RIGHTS_MAX)} more` : "";
    return some.length === 0 ? [] : [`${verb}: ${some.slice(0, RIGHTS_MAX).map(rightOf).join(", ")}${more}`];
  };
  const gains = Changes.filter((change) => !isLoss(change));
  const rest = ChangeCount > Changes.length ? [`get: ${count(ChangeCount - Changes.length, "more change")}`] : [];
  return [...listOf("lose", Changes.filter(isLoss)), ...listOf("gain", gains), ...rest];
}

/** "2 tokens lose: …", or "1 token loses: …". */
export const sentenceOf = (tokens: number, phrase: string): string =>
  `${count(tokens, "token")} ${tokens === 1 ? phrase.replace(/^\w+/, "$&s") : phrase}`;
