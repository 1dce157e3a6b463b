// Unsaved changes. Leaving them needs a confirmation, and they outlast a sign-in, which reloads the page.
import { useLayoutEffect, useState } from "preact/hooks";
import { parseJson, stringifyJson } from "../../src/client/json.ts";
import { hasDraft, place } from "./place.ts";
import { beforeSignIn, recall, remember } from "./settings.ts";

/** The version that an editor started from, and what the reader has made of it. */
interface Draft<Base, Edited> {
  readonly base: Base;
  readonly draft: Edited;
}

const subject = (): string => `${place.peek().view}/${place.peek().name}`;

/** The draft that was open in this view during a sign-in. */
export function useKeptDraft<Base, Edited>(): Draft<Base, Edited> | null {
  const take = (): Draft<Base, Edited> | null => {
    const kept = parseJson(recall("draft") || "null") as (Draft<Base, Edited> & { of: string }) | null;
    remember("draft", "");
    return kept?.of === subject() ? kept : null;
  };
  return useState(take)[0];
}

/** Tells the page of an open editor. */
export function useDraft(current: Draft<unknown, unknown>, hasChanges: boolean): void {
  useLayoutEffect(() => void (beforeSignIn.draft = () => stringifyJson({ of: subject(), ...current })));
  useLayoutEffect(() => void (hasDraft.value = hasChanges), [hasChanges]);
  useLayoutEffect(
    () => () => {
      hasDraft.value = false;
      beforeSignIn.draft = undefined;
    },
    [],
  );
}
