// Changes one intention by rewriting the `service-intentions` entry of its destination with check-and-set. A command
// returns false if another write to the entry came first. The caller then repeats it, so no update is lost.
import type { Need } from "../../../acl/rights.ts";
import type { CommandEndpoint, PrepareContext, Prepared } from "../../../endpoint/endpoint.ts";
import type { ForPrimary } from "../../../endpoint/federation.ts";
import { sameData } from "../../../state/deep-equal.ts";
import type { StateStore } from "../../../state/store.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import type { Intention } from "../../../types/intention.ts";
import type { ConfigEntryInput } from "../../../types/records.ts";
import { isUuid } from "../../../util/bytes.ts";
import type { IntentionSource } from "../config-entry/intention-rules.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import { items } from "../config-entry/rule-helpers.ts";
import { configEntryDelete, judgeOwnEntry, preparedSet, readConfigEntry } from "./config-entry.ts";
import { describeIntention, findIntention, INTENTIONS, refuseIntention, type ServicePair } from "./intention.ts";

/** The fields of an intention that a client sets. */
export interface IntentionDraft extends ServicePair {
  fields: { Action: string; Description: string; Type: string; Permissions: unknown };
  meta: Record<string, string>;
  /** Set if the intention is addressed by ID. The receiving agent generates new IDs, so a retry uses the same ID. */
  byId: { id: string; isNew: boolean } | null;
}

const writeNeeds = (state: StateStore, destination: string): Need[] =>
  storedEntryNeeds(state, INTENTIONS, destination, "write");

function needsOfId(state: StateStore, id: string): Need[] {
  const found = findIntention(state, id).value;
  return found === null ? [] : writeNeeds(state, found.DestinationName);
}

/** Creates or replaces an intention. */
export const intentionSet: CommandEndpoint<IntentionDraft & ForPrimary, boolean> = {
  kind: "command",
  name: "intention.set",
  gateway: { route: "/v1/connect/intentions/exact", isWrite: true, values: null },
  needs: ({ destination, byId }, state) => [
    ...writeNeeds(state, destination),
    ...(byId === null ? [] : needsOfId(state, byId.id)),
  ],
  denied: refuseIntention,
  isForPrimary: true,
  prepare(context, draft): Prepared<boolean> {
    const { source, destination, peer, fields, meta, byId } = draft;
    if (source === "") throw refused("SourceName must be set");
    if (destination === "") throw refused("DestinationName must be set");
    const atPair = findIntention(context.state, draft).value;
    const before = byId === null ? atPair : replacedById(context.state, byId, destination, atPair);
    const id = byId?.id ?? before?.ID;
    if (id === undefined && Object.keys(meta).length > 0 && !sameData(meta, before?.Meta))
      throw refused("Meta must not be specified: set it on the service-intentions entry");
    const now = new Date(context.wallMs).toISOString();
    const legacy =
      id === undefined
        ? {}
        : { LegacyID: id, LegacyMeta: meta, LegacyCreateTime: before?.CreatedAt ?? now, LegacyUpdateTime: now };
    return rewrite(context, destination, before, [{ ...fields, ...legacy, Name: source, Peer: peer }]);
  },
};

/**
 * Finds the intention that a write by ID replaces.
 * @param atPair the existing intention with the new source and destination.
 */
function replacedById(
  state: StateStore,
  { id, isNew }: NonNullable<IntentionDraft["byId"]>,
  destination: string,
  atPair: Intention | null,
): Intention | null {
  const before = findIntention(state, id).value;
  if (!isUuid(id) || (before === null && !isNew)) throw refused(`Cannot modify non-existent intention: '${id}'`);
  if (before !== null && before.DestinationName !== destination)
    throw refused("Cannot modify the destination of an intention: delete it and create another");
  if (atPair !== null && atPair.ID !== id) throw refused(`duplicate intention found: ${describeIntention(atPair)}`);
  return before;
}

/** Deletes an intention by its ID or by its two ends. Only an unknown ID is an error. */
export const intentionDelete: CommandEndpoint<{ name: string | ServicePair } & ForPrimary, boolean> = {
  kind: "command",
  name: "intention.delete",
  gateway: { route: "/v1/connect/intentions/exact", isWrite: true, values: null },
  needs: ({ name }, state) => (typeof name === "string" ? needsOfId(state, name) : writeNeeds(state, name.destination)),
  denied: refuseIntention,
  isForPrimary: true,
  prepare(context, { name }): Prepared<boolean> {
    const found = findIntention(context.state, name).value;
    if (found !== null) return rewrite(context, found.DestinationName, found, []);
    if (typeof name === "string") throw refused(`Cannot delete non-existent intention: '${name}'`);
    return { answer: true };
  },
};

/** Replaces one source of an entry, in its place. An entry without sources is deleted. */
function rewrite(
  context: PrepareContext,
  destination: string,
  removed: Intention | null,
  added: readonly object[],
): Prepared<boolean> {
  const stored = context.state.configEntry(INTENTIONS, destination).value;
  const cas = stored?.ModifyIndex ?? 0;
  const Sources = items<IntentionSource>(stored ?? {}, "Sources").flatMap((source): readonly object[] =>
    source.Name === removed?.SourceName && source.Peer === removed.SourcePeer ? added : [source],
  );
  if (removed === null) Sources.push(...added);
  if (Sources.length === 0) return configEntryDelete.prepare(context, { kind: INTENTIONS, name: destination, cas });
  let entry: ConfigEntryInput;
  try {
    entry = readConfigEntry({ Kind: INTENTIONS, Name: destination, ...stored, Sources });
  } catch (error) {
    throw new OperationalError("invalid-request", `Request decode failed: ${(error as Error).message}`);
  }
  judgeOwnEntry(entry);
  return preparedSet(context.state, entry, cas);
}
