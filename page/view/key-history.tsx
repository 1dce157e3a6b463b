// The earlier values of a key. Each comes back with one click.
import { useMemo, useState } from "preact/hooks";
import { messageOf, statusOf } from "../data/agent.ts";
import { type EarlierValue, readEarlierValues, restoreValue } from "../data/key-history.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { canWrite } from "../data/rights.ts";
import { journal } from "../data/store.ts";
import { diffLines } from "../model/diff.ts";
import { bytesIn, type KeyEntry, textOf } from "../model/keys.ts";
import { clockTime, count, exactTime, firstLine, size } from "../model/words.ts";
import { HeldList } from "./held-list.tsx";
import { Bar, Button, Diff, Secret } from "./parts.tsx";
import { Missing } from "./sign-in.tsx";

const LIMITS = [10, 100];
const REFRESH_MS = 600_000;

const WITHHELD: Record<string, string> = {
  forgotten: "This value was erased from the history or never recorded, so it cannot be restored.",
  skipped: "This value lasted only seconds in a flood of large values, so the history skipped it.",
  secret: "This value is hidden, because it looks like a secret. Restore it with “proconsul undo kv”.",
  permission: "This value is hidden, because your token may not write the key.",
  size: "This value is too large to show here.",
};

/** `stored` is the entry on the screen. A deleted key has none. `expires` says that it has or last had a deadline. */
export function KeyHistory({
  name,
  stored,
  expires,
}: {
  name: string;
  stored: KeyEntry | undefined;
  expires: boolean;
}) {
  const [limit, setLimit] = useState(LIMITS[0]!);
  const lastForget = journal.value.history.rows.findLast(({ Kind }) => Kind === "forget")?.Index;
  const read = () =>
    readEarlierValues(name, limit).catch((error) => {
      if (statusOf(error) === 501) return messageOf(error);
      throw error;
    });
  const reading = useRead(name, read, `${useCalm(stored?.ModifyIndex)} ${lastForget} ${limit}`, REFRESH_MS);
  const { value } = reading;
  // A Consul has no such route.
  if (value === null) return null;
  const hasValues = typeof value === "object" && value.values.length > 0;
  return (
    <section aria-label="Earlier values">
      <Bar title="Earlier values" />
      {expires && (
        <p class="holder dim">
          An expiring key has no history, so that logins and one-time codes do not stay readable.
          {hasValues && " These values are from before it had a TTL."}
        </p>
      )}
      {value === undefined ? (
        <Missing of={reading} what="the earlier values" />
      ) : typeof value === "string" ? (
        <p class="dim">Earlier values are not available. {value}.</p>
      ) : expires && !hasValues ? null : (
        <>
          <HeldList rows={value.values} keyOf={({ index }) => index}>
            {(each) => <Row name={name} of={each} stored={stored} />}
          </HeldList>
          <p class="foot">
            {value.values.some(({ isThinned }) => isThinned) &&
              "The key changed so often that some values were not kept. "}
            {!value.hasMore ? (
              `There are no ${value.values.length > 0 ? "other" : "earlier"} values in the history, which goes back to ${clockTime(value.beginsMs)}.`
            ) : limit === LIMITS[0] ? (
              <Button run={() => setLimit(LIMITS[1]!)}>Show more values</Button>
            ) : (
              `These are from the last ${count(limit, "change")}. “proconsul history kv” lists the rest.`
            )}
          </p>
        </>
      )}
    </section>
  );
}

function Row({ name, of, stored }: { name: string; of: EarlierValue; stored: KeyEntry | undefined }) {
  const { Value = null, Flags, Withheld, Skipped, Size } = of.entry;
  const start = textOf(Value)?.slice(0, 400).replace(/\s+/g, " ");
  // The start of a long value says little, so it is shown as what a restore would change.
  const lines = useMemo(() => {
    const [now, then] = [stored?.Value ?? null, Value].map(textOf);
    return now && then?.includes("\n") ? diffLines(now, then) : [];
  }, [stored?.Value, Value]);
  const isCurrent = !Withheld && stored?.Value === Value && stored.Flags === Flags && !stored.ExpiresAt;
  const when = exactTime(of.untilMs);
  return (
    <>
      <div class={lines.length > 0 ? "" : "preview"}>
        {Withheld ? (
          <p class="dim">{WITHHELD[Skipped ? "skipped" : Withheld]}</p>
        ) : lines.length > 0 ? (
          <Secret name={name} text={lines.map(({ text }) => text).join("\n")}>
            <Diff lines={lines.map(({ sign, text }) => ({ sign, text: firstLine(text) }))} most={6} />
          </Secret>
        ) : (
          <code>
            {start ? (
              <Secret name={name} text={textOf(Value)!}>
                {start}
              </Secret>
            ) : (
              <span class="dim">{start === "" ? "empty" : "binary"}</span>
            )}
          </code>
        )}
      </div>
      {isCurrent ? (
        <span class="dim">Same as the current value</span>
      ) : (
        (!Withheld || Withheld === "size") &&
        canWrite("key", name) && (
          <Button run={() => restoreValue(name, of, stored)}>
            Restore{stored?.ExpiresAt && " without a TTL"}
            <span class="vh"> the value from before {when}</span>
          </Button>
        )
      )}
      <p class="caption dim">
        {of.end} at {when}
        {Withheld !== "forgotten" && ` · ${size(Size ?? bytesIn(Value))}`}
        {Flags > 0 && ` · flags ${Flags}`}
        {lines.length > 0 && " · compared with the present value"}
      </p>
    </>
  );
}
