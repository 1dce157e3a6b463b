// Creates, copies, moves and deletes keys and folders.
import { deleteFolder, deletionOf, moving } from "../data/folder-writes.ts";
import { writeKeys } from "../data/key-writes.ts";
import { readEntries } from "../data/keys.ts";
import { go, href } from "../data/place.ts";
import { canWrite } from "../data/rights.ts";
import { checkedName, isFolder, type KeyEntry, parentOf } from "../model/keys.ts";
import { count } from "../model/words.ts";
import { ask, closeDialog } from "./dialog.tsx";
import { Button } from "./parts.tsx";

export const askForNewKey = (folder: string): void =>
  ask({
    title: "New key",
    text: "Slashes in the name make folders.",
    field: { label: "Name", value: folder },
    verb: "Continue",
    run(name) {
      if (isFolder(checkedName(name))) throw new Error("Add the key's name after the last slash.");
      closeDialog();
      go(href("kv", name, { edit: "" }));
    },
  });

async function transfer(from: string, given: string, moves: boolean): Promise<void> {
  let to = checkedName(given);
  if (isFolder(from) !== isFolder(to)) to += isFolder(from) ? "/" : from.slice(parentOf(from).length);
  if (isFolder(from) ? to.startsWith(from) : to === from) throw new Error(`Choose a name outside ${from}.`);
  const [entries, existing] = await Promise.all([readEntries(from), readEntries(to)]);
  if (entries.length === 0) throw new Error(`${from} no longer exists.`);
  const targetOf = ({ Key }: KeyEntry): string => to + Key.slice(from.length);
  // Each write checks this too, but by then an earlier transaction may have been applied.
  const taken = new Set(existing.map(({ Key }) => Key));
  const clash = entries.map(targetOf).find((key) => taken.has(key));
  if (clash) throw new Error(`${clash} already exists. Nothing was written. Choose another name.`);
  const locked = entries.find((each) => each.Session);
  if (moves && locked) throw new Error(`${locked.Key} is locked, and a lock cannot move. End its session first.`);
  const edits = entries.flatMap((each) => [
    { key: targetOf(each), before: null, after: each },
    ...(moves ? [deletionOf(each)] : []),
  ]);
  const done = `${moves ? "Moved" : "Copied"} ${count(entries.length, "key")} to ${to}`;
  await writeKeys(done, edits, moves ? moving(from, done) : undefined);
  go(href("kv", to));
}

/** `shown` is the entry on the screen. A folder has none. */
export function KeyActions({ name, shown }: { name: string; shown?: KeyEntry }) {
  if (!canWrite("key", name)) return null;
  const askWhere = (verb: "Copy" | "Move"): void =>
    ask({
      title: `${verb} ${name}`,
      text: `Existing keys are never overwritten.${shown?.ExpiresAt ? " The new key expires when this one would." : ""}`,
      field: { label: "New name", value: name },
      verb: `${verb} ${shown ? "key" : "folder"}`,
      run: (to) => transfer(name, to, verb === "Move"),
    });
  // Undo cannot bring a lock back.
  const asksFirst = shown === undefined || !!shown.Session;
  const remove = async (): Promise<void> => {
    const entries = shown ? [shown] : await readEntries(name);
    const what = shown ? name : `${count(entries.length, "key")} below ${name}`;
    const locks = entries.filter((each) => each.Session).length;
    const run = async (): Promise<void> => {
      if (shown) await writeKeys(`Deleted ${name}`, [deletionOf(shown)]);
      // If some keys stay, the reader wants to see them.
      else if (!(await deleteFolder(name, entries))) return;
      go(href("kv", parentOf(name)));
    };
    if (!asksFirst) return run();
    const text = `You can undo this for ten minutes, until you reload or close this tab.${locks > 0 ? ` Undo does not bring back locks, and this deletes ${count(locks, "locked key")}.` : ""}`;
    ask({ title: `Delete ${what}`, text, verb: `Delete ${count(entries.length, "key")}`, run });
  };
  return (
    <>
      <Button run={() => askWhere("Copy")}>Copy to…</Button>
      <Button run={() => askWhere("Move")}>Move…</Button>
      <Button run={remove}>{asksFirst ? "Delete…" : "Delete"}</Button>
    </>
  );
}
