// Sessions: https://developer.hashicorp.com/consul/api-docs/session. A "strict" session has `StrictTTL`, which Consul
// does not have: it expires just after one TTL, and then frees its locks without a delay.
import { type Need, type Rights, toWrite } from "../acl/rights.ts";
import type { CommandResult } from "../state/command.ts";
import { strictLimitMs } from "../state/lock-delay-rules.ts";
import type { StateStore } from "../state/store.ts";
import { checkIds } from "../state/tables/sessions.ts";
import { OperationalError } from "../types/error.ts";
import type { Session, Unindexed } from "../types/records.ts";
import { nsPerMs, parseDuration } from "../util/duration.ts";
import { STRICT_TTL_FORMAT } from "../version.ts";
import { nodeSpellings } from "./catalog-permissions.ts";
import { anyToken, type CommandEndpoint, keyOf, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import { itself } from "./gateway-checks.ts";
import { isPassing } from "./health.ts";
import { keep } from "./acl-filter.ts";

const TTL_MAX_NS = 24 * 3600e9;
const STRICT_TTL_MIN_MS = 1000;
/**
 * A strict session's lock delay must cover its TTL and a margin for clock drift, and a lock delay lasts a minute at
 * most.
 */
const STRICT_TTL_MAX_MS = 50_000;

/** The session fields that a client may set. The receiving agent fills in the node and its serfHealth check. */
export type SessionDraft = Omit<Session, "ID" | "CreateIndex" | "ModifyIndex" | "Behavior"> & { Behavior: string };

/** Creates a session and returns its ID. */
export const sessionCreate: CommandEndpoint<SessionDraft, string> = {
  kind: "command",
  name: "session.create",
  gateway: { route: "/v1/session/create", isWrite: true, values: null },
  isSheddable: () => true,
  isBatchable: true,
  replay: createdId,
  needs: creationNeeds,
  denied(rights, draft, state) {
    // The usual error message would name a server that the token is not allowed to see.
    if (draft.Node === "") throw new OperationalError("permission-denied", "Permission denied");
    throw rights.refusal(creationNeeds(draft, state).find((need) => !rights.meets(need))!);
  },
  prepare(context, { OutlivesNode, StrictTTL, ...draft }): Prepared<string> {
    const { Behavior, TTL } = draft;
    const node = nodeOf(draft, context.state);
    if (node === "") throw new OperationalError("refused", "Must provide Node");
    if (Behavior !== "" && Behavior !== "release" && Behavior !== "delete")
      throw new OperationalError("refused", `Invalid Behavior setting '${Behavior}'`);
    const isStrict = StrictTTL === true;
    if (!isStrict) checkTtl(TTL, context.sessionTtlMinMs * nsPerMs);
    // If a strict session ends early, only the lock delay keeps the next holder back until this one has given up.
    const leastDelayNs = isStrict ? strictLimitMs(strictTtlMs(TTL, context.state.formatVersion)) * nsPerMs : 0;
    const session = {
      ...draft,
      Node: node,
      ID: context.newId(),
      Behavior: Behavior === "delete" ? ("delete" as const) : ("release" as const),
      // The delay is shown as given. `releasedLocks` limits its effect to a minute.
      LockDelay: Math.min(Math.max(leastDelayNs, draft.LockDelay), Number.MAX_SAFE_INTEGER),
      ...(isStrict && { StrictTTL }),
    };
    const outlives = OutlivesNode === true && endsOnlyByTtl(session);
    return {
      command: { type: "session.create", session: outlives ? { ...session, OutlivesNode } : session },
      reply: createdId,
    };
  },
};

/** For a repeated write, this is the ID from the first attempt. */
function createdId(result: CommandResult): string {
  if (!result.ok) throw new OperationalError("refused", `apply failed: ${result.error.message}`);
  return result.value as string;
}

/** A session from another datacenter may name no node. It then belongs to the first healthy server. */
function nodeOf(draft: SessionDraft, state: StateStore): string {
  return draft.Node || (state.healthService("consul").value.find(isPassing)?.Node.Node ?? "");
}

/**
 * True if the session may outlive its node: it has a TTL and no checks. Without a TTL, nothing would end it once the
 * node is gone. A check would be removed with the node, and so end it.
 */
const endsOnlyByTtl = (session: Unindexed<Session>): boolean =>
  session.TTL !== "" && parseDuration(session.TTL) > 0 && checkIds(session).length === 0;

function creationNeeds(draft: SessionDraft, state: StateStore): Need[] {
  return nodeSpellings(state, nodeOf(draft, state)).map((node) => toWrite("session", node));
}

function ttlNs(ttl: string): number {
  try {
    return ttl === "" ? 0 : parseDuration(ttl);
  } catch (error) {
    throw new OperationalError("refused", `Session TTL '${ttl}' invalid: ${(error as Error).message}`);
  }
}

/** @throws OperationalError if the datacenter cannot grant this as a strict TTL */
function strictTtlMs(ttl: string, formatVersion: number): number {
  if (formatVersion < STRICT_TTL_FORMAT)
    throw new OperationalError(
      "invalid-request",
      `StrictTTL needs format version ${STRICT_TTL_FORMAT}, but this datacenter is at ${formatVersion}: upgrade all servers, and remove max_format_version`,
    );
  const ms = ttlNs(ttl) / nsPerMs;
  if (ms >= STRICT_TTL_MIN_MS && ms <= STRICT_TTL_MAX_MS) return ms;
  throw new OperationalError(
    "invalid-request",
    `StrictTTL needs a TTL from ${STRICT_TTL_MIN_MS / 1000}s to ${STRICT_TTL_MAX_MS / 1000}s, not '${ttl}'`,
  );
}

function checkTtl(ttl: string, minNs: number): void {
  const ns = ttlNs(ttl);
  if (ns !== 0 && (ns < minNs || ns > TTL_MAX_NS))
    throw new OperationalError("refused", `Invalid Session TTL '${ns}', must be between [${minNs / 1e9}s=24h0m0s]`);
}

/** Destroys a session. Succeeds even if it does not exist. */
export const sessionDestroy: CommandEndpoint<string, true> = {
  kind: "command",
  name: "session.destroy",
  gateway: { route: "/v1/session/destroy/*", subject: itself, isWrite: true, values: null },
  isBatchable: true,
  replay: () => true,
  needs: sessionNeeds,
  prepare({ state }, id): Prepared<true> {
    if (state.session(id).value === null) return { answer: true };
    return { command: { type: "session.destroy", id }, reply: () => true };
  },
};

/** Resets a session's TTL on the leader, without a log entry. Returns null if the session does not exist. */
export const sessionRenew: CommandEndpoint<string, Session | null> = {
  kind: "command",
  name: "session.renew",
  isRepeatable: true,
  gateway: { route: "/v1/session/renew/*", subject: itself, isWrite: true, values: null },
  needs: sessionNeeds,
  prepare(context, id): Prepared<Session | null> {
    const session = context.state.session(id).value;
    if (session === null || !context.renewSession(session)) return { answer: null };
    // A leader may have been replaced unawares, as when its machine was suspended. A strict TTL has no slack for that,
    // so a quorum must first confirm that this server still leads.
    return { answer: session.StrictTTL === true ? context.confirmed(session) : session };
  },
};

export const sessionInfo: QueryEndpoint<string, readonly Session[]> = {
  kind: "query",
  name: "session.info",
  gateway: { route: "/v1/session/info/*", subject: itself },
  needs: anyToken,
  visible: visibleSessions,
  run(state, id) {
    const { value, index, topics } = state.session(id);
    return { value: value === null ? [] : [value], index, topics };
  },
  key: (id) => keyOf("session.info", id),
};

export const sessionsOfNode: QueryEndpoint<string, readonly Session[]> = {
  kind: "query",
  name: "session.node",
  gateway: { route: "/v1/session/node/*", subject: itself },
  needs: anyToken,
  visible: visibleSessions,
  run: (state, node) => state.nodeSessions(node),
  key: (node) => keyOf("session.node", node),
};

export const sessionList: QueryEndpoint<null, readonly Session[]> = {
  kind: "query",
  name: "session.list",
  gateway: { route: "/v1/session/list" },
  needs: anyToken,
  visible: visibleSessions,
  run: (state) => state.sessions(),
  key: () => "session.list",
};

/** Session rules apply to the session's node. An unknown session needs nothing, because nothing happens to it. */
function sessionNeeds(id: string, state: StateStore): Need[] {
  const session = state.session(id).value;
  return session === null ? [] : [toWrite("session", session.Node)];
}

function visibleSessions(sessions: readonly Session[], rights: Rights): readonly Session[] {
  return keep(sessions, (session) => rights.allows("session", session.Node, "read"));
}
