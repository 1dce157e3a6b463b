// Formats 2 and 3 have no records for some facts, and keep them in other records' fields. For example, what a token is
// for is written in its description. This file reads those facts, and converts them when the format version rises to 4.
//
// One reader stays in use at format 4. Released commands, and datacenters at earlier format versions, say what a new
// token is for by its description. So that is read once, when the token is created.

import { sha256 } from "@noble/hashes/sha2.js";
import type { StoredToken } from "../types/acl.ts";
import type { Invitation } from "../types/invitation.ts";
import type { Indexed, Unindexed } from "../types/records.ts";
import { utf8, uuid } from "../util/bytes.ts";
import type { Transaction } from "./commands/in-progress.ts";
import { fold } from "./row-key.ts";
import { alertKey, type StoredAlert } from "./tables/alerts.ts";
import type { SavedMark } from "./tables/datacenter-facts.ts";
import { BLANK_PURPOSE, type TokenPurpose } from "./tables/token-purposes.ts";

const MACHINE = /^(Agent|DNS) token of node "([^"\\]+)", from (?:init|invitation [\da-f-]{36})(?:; node gone: .*)?$/;
const REPLICATION = /^Replication token of datacenter "?([^",\s]*)/;
const LOCK_OUT = /^Management token, made when (.*?)(?: was locked out)?$/;
const SAVED = /^Without rights\. Notes that the recovery file was saved at (\d{4}-\d\d-\d\dT[\d:.]{12}Z): ([\da-f-]+)$/;
/** Ends the description of a token whose machine is gone. */
export const ABSENCE: RegExp = /; node gone: day (\d{1,9}) of \d+ on (\S+)$/;
/** Starts the name of the alert that stands for a retirement. */
const RETIRED = "retired ";

/** What a token's description says that it is for, or null. */
export function describedPurpose(token: Unindexed<StoredToken>): TokenPurpose | null {
  const { AccessorID, Description, Local, NodeIdentities } = token;
  const blank = { AccessorID, ...BLANK_PURPOSE };
  const Datacenter = REPLICATION.exec(Description)?.[1];
  if (Datacenter !== undefined) return { ...blank, Purpose: "replication", Datacenter };
  const stolen = LOCK_OUT.exec(Description)?.[1];
  if (stolen !== undefined) return { ...blank, Purpose: "lock-out", Node: fold(stolen) };
  const [, kind, name] = (Local && MACHINE.exec(Description)) || [];
  if (name === undefined) return null;
  const [, days = "0", CountedOn = ""] = ABSENCE.exec(Description) ?? [];
  const machine = { ...blank, Node: fold(name), AbsentDays: Number(days), CountedOn };
  if (kind === "DNS") return { ...machine, Purpose: "dns" };
  const identity = NodeIdentities?.find(({ NodeName }) => fold(NodeName) === machine.Node);
  return identity === undefined ? null : { ...machine, Purpose: "agent", Datacenter: identity.Datacenter };
}

/** A machine's two tokens were made within this time. */
const TWINS_MS = 100;

/** Recognises a machine's DNS token by its agent token. One log entry created both, except on the first server. */
function relabelledDnsTokens(tokens: readonly StoredToken[]): Map<string, TokenPurpose> {
  const ofAgents = tokens.filter(({ Local, NodeIdentities }) => Local && NodeIdentities?.length === 1);
  const byIndex = new Map(ofAgents.map((token) => [token.CreateIndex, token]));
  const firstServers = ofAgents.filter(({ Description }) => Description.includes('", from init'));
  const found = new Map<string, TokenPurpose>();
  for (const { AccessorID, Local, TemplatedPolicies, CreateIndex, CreateTime } of tokens) {
    if (!Local || !TemplatedPolicies?.some(({ TemplateName }) => TemplateName === "builtin/dns")) continue;
    const twin = [byIndex.get(CreateIndex), ...firstServers].find(
      (each) => each && each.AccessorID !== AccessorID && Math.abs(each.CreateTime - CreateTime) <= TWINS_MS,
    );
    const node = twin?.NodeIdentities?.[0]?.NodeName;
    if (node) found.set(AccessorID, { AccessorID, ...BLANK_PURPOSE, Purpose: "dns", Node: fold(node), IsExempt: true });
  }
  return found;
}

/** The purposes of a store's tokens. An invitation still knows its tokens after their descriptions were edited. */
export function derivedPurposes(tokens: readonly StoredToken[], invitations: readonly Invitation[]): TokenPurpose[] {
  const invited = relabelledDnsTokens(tokens);
  for (const { Datacenter, UsedBy } of invitations)
    for (const { Node, Tokens } of UsedBy)
      for (const [at, AccessorID] of Tokens.entries()) {
        const own =
          Datacenter === ""
            ? ({ Purpose: at === 0 ? "agent" : "dns", Node: fold(Node), IsExempt: true } as const)
            : ({ Purpose: "replication", Datacenter } as const);
        invited.set(AccessorID, { AccessorID, ...BLANK_PURPOSE, ...own });
      }
  const found = tokens.flatMap((token) => {
    const row = describedPurpose(token) ?? invited.get(token.AccessorID);
    return row === undefined ? [] : [{ row, index: token.CreateIndex }];
  });
  const stolenAt = found.reduce(
    (last, { row, index }) => (row.Purpose === "lock-out" ? Math.max(last, index) : last),
    0,
  );
  return found.map(({ row, index }) => ({ ...row, IsCompromised: row.Purpose === "replication" && index < stolenAt }));
}

/**
 * The accessor of the token whose description says that the operator has saved the recovery file, which holds the
 * datacenter's keys.
 */
export const markAccessor = (datacenter: string): string =>
  uuid(sha256(utf8(`recovery file ${datacenter}`)).slice(0, 16));

/** What that token says, or null. */
export function describedMark(token: Unindexed<StoredToken> | null): SavedMark | null {
  const [, time, fingerprint] = SAVED.exec(token?.Description ?? "") ?? [];
  const savedMs = Date.parse(time ?? "");
  // Engines disagree on dates that do not exist, and all servers must convert alike.
  return fingerprint !== undefined && new Date(savedMs).toJSON() === time ? { savedMs, fingerprint } : null;
}

/** An import of tokens changed the ModifyIndex of the bootstrap's row. */
export const showsImport = (bootstrap?: Indexed | null): boolean => bootstrap?.CreateIndex !== bootstrap?.ModifyIndex;

/**
 * True if two datacenters go back to the same primary. They have no common ID below format 4, so the creation time of
 * the anonymous token, which secondaries copy, stands for one.
 */
export const haveOneOrigin = (anonymous?: StoredToken | null, other?: StoredToken | null): boolean =>
  anonymous?.CreateTime === other?.CreateTime;

/** When an alert's service lost its last instance, or 0. That was the third field of a made-up instance. */
const goneMsIn = (instances: StoredAlert["Instances"]): number => Number(instances[0]?.[2] ?? 0);

/** The service that this row of `alerts` retires, or null. */
export const retiredBy = (alert: StoredAlert | null): string | null =>
  alert?.Kind === "datacenter" && alert.Name.startsWith(RETIRED) ? alert.Name.slice(RETIRED.length) : null;

/** Gives those facts their own records, unless they have them. The tables must be at format 4. */
export function convertToFormat4(tx: Transaction): void {
  const { aclTokens, aclBootstrap, invitations, nodes, alerts, datacenterFacts } = tx.tables;
  if (datacenterFacts.record !== null) return;
  for (const after of derivedPurposes(aclTokens.all(), invitations.all()))
    tx.write({ table: "tokenPurposes", key: fold(after.AccessorID), before: null, after });

  let RecoveryFile: SavedMark | null = null;
  // The store knows its datacenter's name only from the nodes.
  for (const datacenter of new Set(Array.from(nodes.snapshot().scan(), ([, node]) => node.Datacenter))) {
    const key = markAccessor(datacenter);
    const before = aclTokens.get(key);
    const mark = describedMark(before);
    if (mark === null) continue;
    if (RecoveryFile === null || mark.savedMs > RecoveryFile.savedMs) RecoveryFile = mark;
    tx.write({ table: "aclTokens", key, before, after: null });
  }
  const facts = { ID: "", HasImported: showsImport(aclBootstrap.record), RecoveryFile };
  tx.write({ table: "datacenterFacts", key: "", before: null, after: facts });

  for (const before of alerts.all()) {
    const GoneMs = goneMsIn(before.Instances);
    if (GoneMs > 0)
      tx.write({ table: "alerts", key: alertKey(before), before, after: { ...before, Instances: [], GoneMs } });
  }
}
