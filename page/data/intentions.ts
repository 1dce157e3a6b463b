// Reads intentions, asks whether a connection is allowed, and changes one source of a `service-intentions` entry.
import { errorMeans } from "../../src/types/error-phrases.ts";
import { entryText } from "../model/config.ts";
import {
  ANY,
  type ServiceConnection,
  connectionOf,
  deciding,
  hasSameEffect,
  type IntentionsEntry,
  isOwn,
  nameOf,
  pairText,
  type IntentionRule,
  type IntentionSourceRow,
  sourceIn,
  withSource,
} from "../model/intentions.ts";
import { get, isRefusal } from "./agent.ts";
import { readEntry, writeEntry } from "./config.ts";
import { EditConflict } from "./conflict.ts";
import { notify } from "./notices.ts";
import { writes } from "./reads.ts";

const KIND = "service-intentions";

export const entryNameOf = (destination: string): string => `${KIND}/${destination}`;
export const readIntentionsEntry = (destination: string): Promise<IntentionsEntry | null> =>
  readEntry<IntentionsEntry>(entryNameOf(destination));

/** The intentions that have a service, or the wildcard, on one side. */
export const readMatches = async (by: "source" | "destination", name: string): Promise<IntentionRule[]> =>
  Object.values(await get<Record<string, IntentionRule[] | null>>("connect/intentions/match", { by, name }))[0] ?? [];

const isAllowed = async (source: string, destination: string): Promise<boolean> =>
  (await get<{ Allowed: boolean }>("connect/intentions/check", { source, destination })).Allowed;

/** Null for the error that says that `connect.enabled` is off. */
export function unlessOff(error: unknown): null {
  if (errorMeans(error, "mesh-disabled")) return null;
  throw error;
}

/** Undefined for a refusal. */
function unlessRefused(error: unknown): undefined {
  if (!isRefusal(error)) throw error;
}

/**
 * No route names the default policy, so this checks a connection that no intention matches. Undefined if there is
 * none, or the token may not ask.
 */
export async function readDefault(rules: readonly IntentionRule[], service: string): Promise<boolean | undefined> {
  const destination = [service, ANY].find((name) => !deciding(rules, ANY, name));
  return destination === undefined ? undefined : isAllowed(ANY, destination).catch(unlessRefused);
}

/** The server's verdict on a connection, and what decides it. */
export async function explain(source: string, destination: string): Promise<string> {
  const [allowed, rules] = await Promise.all([
    isAllowed(source, destination),
    readMatches("destination", destination)
      .catch(() => readMatches("source", source))
      .catch(unlessRefused),
  ]);
  const rule = rules && deciding(rules, source, destination);
  const [from, to] = [source, destination].map((name) => (name === ANY ? "a service that no intention names" : name));
  const verdict = `${allowed ? "Yes" : "No"}, ${from} may ${allowed ? "" : "not "}call ${to}.`;
  if (!rules) return `${verdict} Your token is not allowed to read the intentions that decide this.`;
  if (!rule) return `${verdict} No intention matches, so the default policy decides.`;
  const intention = `The intention ${pairText(connectionOf(rule))}`;
  if ((rule.Action === "allow") !== allowed) return `${verdict} The intentions have just changed, so ask again.`;
  if (rule.Action) return `${verdict} ${intention} ${allowed ? "allows" : "denies"} it.`;
  return `Not for every request. ${intention} has HTTP permissions, so a proxy decides each request. A proxy that sees only connections denies them all.`;
}

/**
 * Replaces one source by compare-and-set, and offers to put it back. The entry is read just before, so that changes
 * to its other sources are kept.
 * @param change returns the new source, or undefined to remove it. It throws if the stored one is not as expected.
 * @param undo is set for an Undo. It has the entry as it was, if the write deleted it with its last source.
 */
async function changeSource(
  connection: ServiceConnection,
  done: string,
  change: (old: IntentionSourceRow | undefined) => IntentionSourceRow | undefined,
  undo?: { deleted?: IntentionsEntry },
): Promise<void> {
  const { destination } = connection;
  const stored = await readIntentionsEntry(destination);
  const entry = stored ?? { Kind: KIND, Name: destination, ...undo?.deleted, Sources: [] };
  const old = sourceIn(stored, connection);
  const next = change(old);
  const written = withSource(entry, old, next);
  if (written === null && undo && hasOwnSettings(entry))
    throw new EditConflict(`${entryNameOf(destination)} was changed by someone else. Nothing was written.`);
  await writeEntry(entryNameOf(destination), written && entryText(written), stored?.ModifyIndex ?? 0);
  const putBack = (now: IntentionSourceRow | undefined): IntentionSourceRow | undefined => {
    expect(connection, now, next);
    return old && now ? { ...now, Action: old.Action } : old;
  };
  const deleted = written ? undefined : entry;
  notify(done, undo ? undefined : () => changeSource(connection, `Undone: ${done}`, putBack, { deleted }));
}

/** Whether deleting the entry would lose more than its sources. */
export const hasOwnSettings = ({ Meta, JWT }: IntentionsEntry): boolean => Object.keys({ ...Meta, ...JWT }).length > 0;

function expect(
  connection: ServiceConnection,
  stored: IntentionSourceRow | undefined,
  expected: Partial<IntentionSourceRow> | undefined,
): void {
  if (hasSameEffect(stored, expected)) return;
  writes.value++;
  throw new EditConflict(`The intention ${pairText(connection)} was changed by someone else. Nothing was written.`);
}

/** @param isShown the reader has seen `connection.rule`, so the write must fail if that has changed. */
export const setIntention = (
  connection: ServiceConnection,
  Action: "allow" | "deny",
  isShown: boolean,
): Promise<void> =>
  changeSource(connection, `${Action === "allow" ? "Allowed" : "Denied"} calls ${pairText(connection)}`, (old) => {
    if (isShown) expect(connection, old, isOwn(connection) ? connection.rule : undefined);
    if (old?.Permissions?.length)
      throw new Error(
        `The intention ${pairText(connection)} has HTTP permissions, which this would erase. Edit the entry of ${nameOf(connection.destination)}, or remove the intention first.`,
      );
    return { Name: connection.source, Peer: connection.peer, ...old, Action };
  });

export const removeIntention = (connection: ServiceConnection): Promise<void> =>
  changeSource(
    connection,
    `Removed the intention ${pairText(connection)}`,
    (old) => void expect(connection, old, connection.rule),
  );
