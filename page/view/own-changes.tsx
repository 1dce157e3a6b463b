// The changes of one key or config entry. They come from the server, because the page holds only the newest of all.
import { useState } from "preact/hooks";
import { changeOf, timeOf } from "../../src/causes/changes.ts";
import { get } from "../data/agent.ts";
import type { ChangesPage } from "../data/key-history.ts";
import { useCalm, useRead } from "../data/reads.ts";
import { journal } from "../data/store.ts";
import { ChangeList } from "./changes.tsx";

const LIMITS = [100, 1000];
const REFRESH_MS = 600_000;

/** `path` is below /v1/history/. `version` changes with the record. */
export function OwnChanges({ path, version }: { path: string; version: unknown }) {
  const [depth, setDepth] = useState(0);
  const lastForget = journal.value.history.rows.findLast(({ Kind }) => Kind === "forget")?.Index;
  const read = async () => {
    const page = await get<ChangesPage | null>(`history/${path}`, { limit: LIMITS[depth] }, null);
    return page && { ...page, changes: page.Rows.flatMap((row) => changeOf(row) ?? []).reverse() };
  };
  const { value: page } = useRead(path, read, `${useCalm(version)} ${lastForget} ${depth}`, REFRESH_MS);
  // A Consul has no history, and a datacenter may have turned it off.
  if (!page) return null;
  const { changes, Rows, Begins, Next } = page;
  const isCut = Next !== null;
  const beginsMs = isCut && Rows.length > 0 ? timeOf(Rows.at(-1)!) : Date.parse(Begins.Time);
  const readOlder = isCut && depth + 1 < LIMITS.length ? () => setDepth(depth + 1) : undefined;
  return <ChangeList of={{ changes, beginsMs, isCut, readOlder }} />;
}
