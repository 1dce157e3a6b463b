// Shows what tokens gain and lose by a change. The server's rule engine decides that.
import { useEffect, useState } from "preact/hooks";
import type { AclPreview, PermissionChanges } from "../../../src/types/acl-preview.ts";
import { isUnsupported } from "../../data/access.ts";
import { messageOf } from "../../data/agent.ts";
import { titleOf } from "../../model/acl-records.ts";
import { changeText, type AclRecordKind, NOUNS } from "../../model/acl-words.ts";
import { count } from "../../model/words.ts";

const TYPING_MS = 250;

/** The text as it was when the reader last stopped typing. */
export function useSettled(text: string): string {
  const [settled, settle] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => settle(text), TYPING_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

export const whyUnchecked = (error: unknown): string =>
  `The web UI could not check who gains or loses access. ${isUnsupported(error) ? "Consul cannot tell." : messageOf(error)}`;

const Changes = ({ title, of: { Changes: changes, ChangeCount } }: { title: string; of: PermissionChanges }) => (
  <div>
    <h3>{title}</h3>
    <ul>
      {changes.map(changeText).map(({ isLoss, verb, what }) => (
        <li class={isLoss ? "removed" : "added"}>
          <b>{verb}</b> {what}
        </li>
      ))}
      {ChangeCount > changes.length && <li class="dim">and {count(ChangeCount - changes.length, "more change")}</li>}
      {ChangeCount === 0 && <li class="dim">No permissions change</li>}
    </ul>
  </div>
);

export function Effect({
  kind,
  preview: { Alone, Users, Unchanged, Groups },
}: {
  kind: AclRecordKind;
  preview: AclPreview;
}) {
  const omitted = Groups.reduce((rest, { TokenCount }) => rest - TokenCount, Users - Unchanged);
  const noun = NOUNS[kind];
  return (
    <div class="effect">
      {kind !== "tokens" ? (
        <p>
          {Users === 0 ? "No token uses" : count(Users, "token uses", "tokens use")} this {noun}.{" "}
          {Unchanged > 0 &&
            `Nothing changes for ${Unchanged < Users ? `${Unchanged} of them` : Users === 1 ? "it" : "them"}.`}
        </p>
      ) : (
        Unchanged > 0 && <p>The token's permissions do not change.</p>
      )}
      {Alone && <Changes title={kind === "tokens" ? "The new token" : `A token with only this ${noun}`} of={Alone} />}
      {Groups.map((group) => {
        const { Tokens, TokenCount, HasYours } = group;
        const names = Tokens.map((token, at) => titleOf(token) + (HasYours && at === 0 ? " (your token)" : ""));
        const more = TokenCount > names.length ? ` and ${count(TokenCount - names.length, "other")}` : "";
        return <Changes title={(TokenCount > 1 ? "Each of the tokens " : "") + names.join(", ") + more} of={group} />;
      })}
      {omitted > 0 && <p>{count(omitted, "more token")} may also be affected. There are too many to show.</p>}
    </div>
  );
}
