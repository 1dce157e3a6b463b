// Creates or edits one ACL record. The draft starts as the whole record, so fields without a control are kept.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Changed, isGlobal, readPrimary, requireUnchanged, saveRecord } from "../../data/access.ts";
import { messageOf } from "../../data/agent.ts";
import { useDraft, useKeptDraft } from "../../data/drafts.ts";
import { datacenter, hasDraft, href, mayLeave, replace } from "../../data/place.ts";
import { isOnline, useRead } from "../../data/reads.ts";
import { doubtRights } from "../../data/rights.ts";
import { changedFields, mergeEdits, recordText } from "../../model/acl-edits.ts";
import { type AclRecord, idOf, titleOf } from "../../model/acl-records.ts";
import { type AclRecordKind, NOUNS } from "../../model/acl-words.ts";
import { diffLines } from "../../model/diff.ts";
import { dialog } from "../dialog.tsx";
import { Button, Diff, Head } from "../parts.tsx";
import { check, type Checked, Confirm, finish, lastCheck, Outcome, Warnings } from "./confirm.tsx";
import { Title, tokenFacts } from "./detail.tsx";
import { BLANK, FIELDS } from "./fields.tsx";
import { Effect, useSettled } from "./preview.tsx";

/** Changes to the other kinds affect only later logins. */
const hasEffect = (kind: AclRecordKind): boolean => kind === "tokens" || kind === "policies" || kind === "roles";

/** The latest check of the draft, and whether the draft has changed since. */
function useCheck(kind: AclRecordKind, id: string, draft: AclRecord): { checked?: Checked; isOld: boolean } {
  const text = hasEffect(kind)
    ? JSON.stringify({ ...draft, Name: undefined, Description: undefined, ExpirationTTL: undefined })
    : "";
  const settled = useSettled(text);
  const queue = useRef<{ wanted?: string; last?: Promise<unknown> }>({}).current;
  // With many tokens a check is long work for the server. So one runs at a time, and outdated drafts are skipped.
  const read = (): Promise<{ of: string; checked?: Checked }> => {
    queue.wanted = settled;
    const next = Promise.resolve(queue.last).then(async () => ({
      of: settled,
      checked: settled && queue.wanted === settled ? await check(kind, id, JSON.parse(settled)) : undefined,
    }));
    queue.last = next;
    return next;
  };
  const { value } = useRead("preview", read, settled, 30_000);
  return { checked: value?.checked, isOld: value?.of !== text };
}

/** `stored` is null for a new record. */
export function Form({ kind, stored }: { kind: AclRecordKind; stored: AclRecord | null }) {
  const kept = useKeptDraft<AclRecord | null, AclRecord>();
  const [base, setBase] = useState(kept ? kept.base : stored);
  const [draft, setDraft] = useState(kept?.draft ?? stored ?? BLANK[kind]);
  const [failure, setFailure] = useState<unknown>();
  const [isBusy, setBusy] = useState(false);
  /** Counts merges, after which the fields start again from the draft. */
  const [edition, setEdition] = useState(0);
  const form = useRef<HTMLFormElement>(null);
  const id = base ? idOf(base) : "";
  const noun = NOUNS[kind];
  const Fields = FIELDS[kind];
  const { checked, isOld } = useCheck(kind, id, draft);
  const problem = checked?.preview?.Problem;
  const primary = useRead("primary", readPrimary, null, 60_000).value;
  const isChanged = changedFields(base ?? BLANK[kind], draft).length > 0;
  const canSave = isOnline.value && (isChanged || base === null) && !(failure instanceof Changed);
  useDraft({ base, draft }, isChanged);
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>("input, select")?.focus(), [edition]);

  const attempt = async (step: () => Promise<void>): Promise<void> => {
    setBusy(true);
    setFailure(undefined);
    await step().catch((error) => {
      setFailure(error);
      doubtRights();
    });
    setBusy(false);
  };
  const write = async (latest: Checked): Promise<void> => {
    const saved = await saveRecord(kind, base, draft);
    const done = `${base ? "Saved" : "Created"} the ${noun} ${titleOf({ ...draft, ID: saved })}`;
    if (form.current !== null) hasDraft.value = false;
    // The reader may have left meanwhile, but must still be shown a new secret.
    const opens = form.current !== null || (kind === "tokens" && base === null);
    await finish(done, opens ? `${kind}/${saved}` : null, isGlobal(kind, draft), latest);
  };
  const save = async (): Promise<void> => {
    // A new record takes nothing away. For others, the preview on the screen may be old.
    if (base === null || !hasEffect(kind)) return write({ warnings: [] });
    const [latest] = await Promise.all([lastCheck(kind, base, draft), requireUnchanged(kind, base)]);
    const groups = latest.preview?.Groups ?? [];
    const wasShown = groups.length === 0 || JSON.stringify(groups) === JSON.stringify(checked?.preview?.Groups);
    if (latest.warnings.length === 0 && wasShown) return write(latest);
    dialog.value = (
      <Confirm title={`Save the ${noun} ${titleOf(base)}?`} verb="Save anyway" run={() => attempt(() => write(latest))}>
        <Outcome kind={kind} of={latest} />
      </Confirm>
    );
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (canSave && !isBusy && form.current?.reportValidity()) void attempt(save);
  };
  const restart = (theirs: AclRecord, next: AclRecord): void => {
    setBase(theirs);
    setDraft(next);
    setFailure(undefined);
    setEdition(edition + 1);
  };
  const facts = [
    ...(base ? tokenFacts(base) : []),
    primary &&
      isGlobal(kind, draft) &&
      `It is saved in the primary datacenter, ${primary}, and applies to the others too`,
  ];
  return (
    <form
      ref={form}
      onSubmit={submit}
      onKeyDown={(event) => event.key === "s" && (event.ctrlKey || event.metaKey) && submit(event)}
    >
      <Head
        title={<Title kind={kind}>{base ? titleOf(base) : `New ${noun}`}</Title>}
        text={facts.filter(Boolean).join(" · ")}
      />
      <div class="editor">
        <div class="form">
          <Fields
            key={edition}
            draft={draft}
            base={base}
            preview={checked?.preview}
            change={(fields) => setDraft((old) => ({ ...old, ...fields }))}
          />
        </div>
        <section aria-label="What changes" aria-busy={isOld}>
          <h2>
            What changes in {datacenter.value} <span>{isOld && "Checking…"}</span>
          </h2>
          <div class="sheet">
            <Warnings of={checked} />
            {!hasEffect(kind) ? (
              <p class="dim">This applies to new logins. Existing tokens keep their permissions.</p>
            ) : isOld && !checked?.preview?.Groups.length && !checked?.preview?.Alone ? (
              <p class="dim">Checking…</p>
            ) : problem ? (
              <p class="critical">
                {problem.Line ? `Correct line ${problem.Line} of the rules to see what changes.` : problem.Message}
              </p>
            ) : (
              checked?.preview && <Effect kind={kind} preview={checked.preview} />
            )}
          </div>
        </section>
      </div>
      <div class="pinned">
        {failure instanceof Changed && base ? (
          <Conflict base={base} draft={draft} failure={failure} restart={restart} />
        ) : (
          failure !== undefined && (
            <p class="note bad" role="alert">
              {messageOf(failure)}
            </p>
          )
        )}
        <div class="actions">
          <button class="button primary" disabled={!canSave}>
            {isBusy ? "Saving…" : `${base ? "Save" : "Create"} ${noun}`}
          </button>
          <Button run={() => mayLeave() && replace(href("acls", base ? `${kind}/${id}` : kind))}>Discard</Button>
          <span class="dim">
            {isOnline.value ? <kbd>Ctrl+S</kbd> : "Writes are off for now. Your draft stays here."}
          </span>
        </div>
      </div>
    </form>
  );
}

interface ConflictProps {
  base: AclRecord;
  draft: AclRecord;
  failure: Changed;
  restart(theirs: AclRecord, draft: AclRecord): void;
}

function Conflict({ base, draft, failure: { message, current }, restart }: ConflictProps) {
  const merged = mergeEdits(base, draft, current);
  return (
    <div class="note" role="alert">
      <p>
        {message}{" "}
        {merged
          ? "Their change does not conflict with yours."
          : "Their change conflicts with yours, so copy what you want to keep."}
      </p>
      <Diff lines={diffLines(recordText(base), recordText(current))} most={8} />
      <Button run={() => restart(current, merged ?? current)}>{merged ? "Merge" : "Start from their version"}</Button>
    </div>
  );
}
