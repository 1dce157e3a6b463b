// Tells a tree that ACLs hide from one that is empty. An agent answers both with no keys, and says that it has hidden
// some only to a client with a token. But it refuses anybody a single key that they may not read, whether that exists
// or not. So this asks for one, which reveals nothing but the token's own rights.
import type { Hiding } from "../replica/feed.ts";
import { RIGHTS_MS } from "../retries-and-timeouts.ts";
import type { ClientError } from "../transport.ts";
import { isRefusal } from "../outage.ts";
import { segments } from "../transport.ts";

/** @param prefix as the agent sees it */
export function treeHiding(prefix: string): Hiding<{ Key: string }[]> {
  const message = `ACLs hide keys: the token needs key_prefix ${JSON.stringify(prefix)} { policy = "read" }`;
  let isHidden = false;
  /** When the agent was asked about this empty tree, and what the answer's header said then. */
  let asked: [at: number, wasFiltered: boolean] | undefined;
  const isRefused = (key: string, ask: (path: string) => Promise<unknown>): Promise<boolean> =>
    ask(`kv/${segments(key)}`).then(
      () => false,
      (error: ClientError) => {
        if (!isRefusal(error)) throw error;
        return error.status === 403;
      },
    );
  return {
    message,
    async hidesAll({ value, filteredByAcls }, known, nowMs, ask) {
      if (value.length) {
        asked = undefined;
        return (isHidden = false);
      }
      // Without the header, only asking again shows that the right has been granted.
      if (asked?.[1] !== filteredByAcls || (isHidden && !filteredByAcls && nowMs - asked[0] > RIGHTS_MS)) {
        const wasHidden = isHidden;
        // A token may have the right to a part of the tree only. If it may read a key that it knew, that was deleted.
        isHidden = await isRefused((await known())?.[0]?.Key ?? (prefix || "-"), ask);
        asked = [nowMs, filteredByAcls];
        // Most callers read only the value.
        if (isHidden && !wasHidden) console.warn(message);
      }
      return isHidden;
    },
  };
}
