// The questions before a delete or a risky save, and what follows a write.
import { useState } from "preact/hooks";
import type { ComponentChildren } from "preact";
import type { AclPreview } from "../../../src/types/acl-preview.ts";
import { deleteRecord, isGlobal, readList, readPreview, readPrimary } from "../../data/access.ts";
import { get, messageOf } from "../../data/agent.ts";
import { notify, notifyError } from "../../data/notices.ts";
import { datacenter, go, href } from "../../data/place.ts";
import { writes } from "../../data/reads.ts";
import { type AclRecord, idOf, titleOf } from "../../model/acl-records.ts";
import { bindingOf, type AclRecordKind, NOUNS, warningsOf } from "../../model/acl-words.ts";
import { count } from "../../model/words.ts";
import { closeDialog, Dialog, dialog } from "../dialog.tsx";
import { Effect, whyUnchecked } from "./preview.tsx";

/** A preview, or the reason why there is none, with what the reader must confirm. */
export interface Checked {
  readonly preview?: AclPreview;
  readonly warnings: readonly string[];
}

/** Asks what saving `draft` would do, or deleting the record if it is null. */
export const check = (kind: AclRecordKind, id: string, draft: AclRecord | null, where?: string): Promise<Checked> =>
  readPreview(kind, id, draft, where).then(
    (preview) => ({ preview, warnings: warningsOf(preview) }),
    (error: unknown) => ({ warnings: [whyUnchecked(error)] }),
  );

/** The check just before a write. In a secondary, it also warns of access that would be lost in the primary. */
export async function lastCheck(kind: AclRecordKind, base: AclRecord, draft: AclRecord | null): Promise<Checked> {
  const primary = isGlobal(kind, base) ? await readPrimary() : "";
  const [here, there] = await Promise.all([
    check(kind, idOf(base), draft),
    primary ? check(kind, idOf(base), draft, primary) : null,
  ]);
  const more = (there?.warnings ?? []).filter((warning) => !here.warnings.includes(warning));
  return { ...here, warnings: [...here.warnings, ...more.map((warning) => `In ${primary}: ${warning}`)] };
}

export const Warnings = ({ of }: { of?: Checked }) => (
  <>
    {of?.warnings.map((warning) => (
      <p class="note bad">{warning}</p>
    ))}
  </>
);

/** Reports a write, and opens `path` unless it is null. */
export async function finish(done: string, path: string | null, isInPrimary: boolean, { preview }: Checked) {
  const primary = isInPrimary ? await readPrimary().catch(() => "") : "";
  notify(primary ? `${done} in ${primary}. The change may take a moment to reach ${datacenter.value}.` : done);
  if (path === null) return;
  // The page remembers what its token is allowed to do, so it starts again if that has changed.
  if (preview?.Groups[0]?.HasYours) location.assign(href("acls", path));
  else go(href("acls", path));
}

interface Question {
  title: string;
  verb: string;
  children: ComponentChildren;
  run(): Promise<unknown>;
}

/** Like `ask`, with room for a preview. */
export function Confirm({ title, verb, children, run }: Question) {
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  const submit = async (): Promise<void> => {
    if (isBusy) return;
    const own = dialog.value;
    setBusy(true);
    try {
      await run();
      if (dialog.value === own) closeDialog();
    } catch (failure) {
      writes.value++;
      if (dialog.value === own) setError(messageOf(failure));
      else notifyError(failure);
    }
    setBusy(false);
  };
  return (
    <Dialog label={title}>
      <h2>{title}</h2>
      {children}
      {error && (
        <p class="note bad" role="alert">
          {error}
        </p>
      )}
      <div class="actions">
        <span class="dim" role="status">
          {isBusy && "Saving…"}
        </span>
        <button type="button" class="button" autofocus onClick={closeDialog}>
          {isBusy ? "Close" : "Cancel"}
        </button>
        <button type="button" class="button danger" onClick={submit}>
          {verb}
        </button>
      </div>
    </Dialog>
  );
}

/** The warnings and the effect, for a dialog. */
export const Outcome = ({ kind, of }: { kind: AclRecordKind; of: Checked }) => (
  <>
    <Warnings of={of} />
    {of.preview && (
      <div class="sheet" tabIndex={0} role="region" aria-label={`What changes in ${datacenter.value}`}>
        <Effect kind={kind} preview={{ ...of.preview, Alone: null }} />
      </div>
    )}
  </>
);

async function consequenceOf(kind: AclRecordKind, record: AclRecord): Promise<string> {
  if (kind === "binding-rules") return `New logins will no longer get ${bindingOf(record)}. Existing tokens keep it.`;
  if (kind === "tokens") return "Requests with its secret will be refused.";
  if (kind !== "auth-methods") return `It will be removed from every ${kind === "roles" ? "" : "role and "}token.`;
  const name = idOf(record).toLowerCase();
  const rules = (await readList("binding-rules")).rows.filter((rule) => rule.AuthMethod?.toLowerCase() === name);
  return `This also deletes its ${count(rules.length, "binding rule")}, and every token that its logins created.`;
}

export async function askToDelete(kind: AclRecordKind, record: AclRecord): Promise<void> {
  const id = idOf(record);
  const what = `the ${NOUNS[kind]} ${titleOf(record)}`;
  if (kind === "tokens" && (await get<AclRecord>("acl/token/self").catch(() => null))?.AccessorID === id)
    throw new Error("You cannot delete the token that you are signed in with. Sign in with another one first.");
  const [checked, consequence] = await Promise.all([
    kind === "binding-rules" ? ({ warnings: [] } as Checked) : lastCheck(kind, record, null),
    consequenceOf(kind, record),
  ]);
  const run = async (): Promise<void> => {
    const from = location.href;
    await deleteRecord(kind, record);
    await finish(`Deleted ${what}`, location.href === from ? kind : null, isGlobal(kind, record), checked);
  };
  dialog.value = (
    <Confirm title={`Delete ${what}`} verb={`Delete ${NOUNS[kind]}`} run={run}>
      <p class="dim">{consequence} This cannot be undone.</p>
      <Outcome kind={kind} of={checked} />
    </Confirm>
  );
}
