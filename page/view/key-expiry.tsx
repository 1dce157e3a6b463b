// The time that a key has left, and the editor of a key with its field for a TTL.
import { computed } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { serverMs } from "../data/agent.ts";
import { now } from "../data/connection.ts";
import { writeKeys } from "../data/key-writes.ts";
import { choiceOf, deadlineOf, type ExpiryChoice, timeLeftText, ttlHelp } from "../model/key-expiry.ts";
import { leftMs } from "../model/key-writes.ts";
import { checkedName, type KeyEntry, valueOf } from "../model/keys.ts";
import { exactTime } from "../model/words.ts";
import { Editor } from "./editor.tsx";

/** Counts down without a request. Nothing for a lasting key. */
export function TimeLeft({ of: { ExpiresAt }, before = "" }: { of: KeyEntry; before?: string }) {
  // `now` makes it tick, but can be a second old.
  const text = useMemo(
    () => computed(() => before + timeLeftText(leftMs({ ExpiresAt }, serverMs(Math.max(now.value, Date.now()))))),
    [ExpiresAt, before],
  );
  return ExpiresAt ? (
    <time class="dim" title={exactTime(Date.parse(ExpiresAt))}>
      {text}
    </time>
  ) : null;
}

interface Props {
  name: string;
  /** Null if the value is binary. */
  text: string | null;
  stored: KeyEntry | undefined;
  /** The key as it was last seen, even if it has gone. */
  known: KeyEntry | undefined;
  hasExpired: boolean;
}

export function KeyEditor({ name, text, stored, known, hasExpired }: Props) {
  const [picked, pick] = useState<ExpiryChoice | null>(null);
  const [ttl, setTtl] = useState("");
  const expires = !!stored?.ExpiresAt;
  const untouched = choiceOf(null, expires, !!known?.ExpiresAt);
  const choice = choiceOf(picked, expires, !!known?.ExpiresAt);
  const deadline = deadlineOf(choice, ttl);
  const isBad = deadline === null && ttl.trim() !== "";
  const fields = (
    <div class="fields expiry">
      <label>
        Expires
        <select
          value={choice}
          // Going back to the key's own state is no order to remove a deadline that someone else then sets.
          onChange={({ currentTarget: { value } }) => pick(value === untouched ? null : (value as ExpiryChoice))}
        >
          {stored?.ExpiresAt && <option value="keep">At {exactTime(Date.parse(stored.ExpiresAt))}, as it is</option>}
          <option value="never">Never</option>
          <option value="ttl">After a TTL</option>
        </select>
      </label>
      {choice === "ttl" && (
        <>
          <label>
            TTL
            <input
              size={8}
              autocapitalize="off"
              autocomplete="off"
              spellcheck={false}
              aria-invalid={isBad}
              aria-describedby="ttl-help"
              value={ttl}
              onInput={(event) => setTtl(event.currentTarget.value)}
            />
          </label>
          <p id="ttl-help" class={isBad ? "critical" : "dim"} role="status">
            {deadline === null ? ttlHelp(ttl) : "It counts from when you save. An expiring key has no history."}
          </p>
        </>
      )}
    </div>
  );
  const change =
    choice === "never"
      ? expires && "The key will no longer expire."
      : choice === "ttl" && deadline && `The key will expire after ${ttl.trim().replace(/\d$/, "$&s")}.`;
  return (
    <Editor
      name={name}
      current={{
        text: (stored && text) ?? "",
        index: stored?.ModifyIndex ?? 0,
        isBinary: stored && text === null,
        stored,
      }}
      more={{ fields, change: change || "", isValid: deadline !== null }}
      whyGone={hasExpired ? "This key expired" : undefined}
      save={async (draft, base) =>
        writeKeys(`Saved ${name}`, [
          {
            key: base.stored ? name : checkedName(name),
            before: base.stored ?? null,
            after: { Value: valueOf(draft), Flags: base.stored?.Flags ?? 0, ...deadline },
          },
        ])
      }
    />
  );
}
