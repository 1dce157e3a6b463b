// Turns the server's journal into lines for people, and finds the change just before a failure.
import type { JournalRow as ApiRow } from "../types/journal.ts";
import type { Uint64 } from "../types/records.ts";
import {
  addressOf,
  type CheckRow,
  hasNoResult,
  isFailure,
  type ServiceRow,
  type Status,
  statusOfCheck,
} from "./catalog.ts";
import type { HealthProblem } from "./problems.ts";
import { duration, firstLine } from "./words.ts";

interface KeyRow {
  Key: string;
  Value: string | null;
  Flags: Uint64;
  ModifyIndex: number;
  Session: string;
}
interface OtherFields {
  ServiceName: string;
  Description: string;
  Withheld: string;
}
type Fields = Partial<KeyRow & CheckRow & ServiceRow & OtherFields>;

/** A row of /v1/watch/changes, with the fields that the page reads. */
export interface ChangesRow extends Omit<ApiRow, "Before" | "After"> {
  Before: Fields | null;
  After: Fields | null;
}

/** One line of the list of changes. */
export interface ChangeLine {
  readonly row: ChangesRow;
  readonly atMs: number;
  readonly kind: "health" | "catalog" | "keys" | "locks" | "config" | "access";
  readonly mark: Status | "+" | "−" | "~" | "lock";
  readonly title: string;
  /** Completes a sentence that begins with `title`: "was changed". */
  readonly text: string;
  readonly detail?: string;
  /** The view of the web UI that the title links to. `name` is the item in it. */
  readonly view: string;
  readonly name: string;
  readonly node?: string;
}

/** Who made a change, to follow its text: "with the token “deploy”". Empty if that is not known. */
export function authorOf({ By }: Pick<ChangesRow, "By">): string {
  if (By?.Name) return `with the token “${By.Name}”`;
  if (By?.Reason) return `automatically (${By.Reason})`;
  if (By?.Accessor) return `with the token ${By.Accessor.slice(0, 8)}`;
  return By?.Address ? `from ${By.Address}` : "";
}

/**
 * Whether this write removed a key's TTL. The journal does not record keys that have a TTL, so such a row has no
 * `Before`, just like the creation of a key. The difference is that this key's `CreateIndex` is lower than the row's
 * index.
 */
export const lostItsTtl = ({
  Kind,
  Index,
  Before,
  After,
}: Pick<ChangesRow, "Kind" | "Index" | "Before" | "After">): boolean =>
  Kind === "kv" && Before === null && After?.ModifyIndex === Index && After.CreateIndex! < Index;

/** Null for rows that would only be noise, such as the passing check of a new instance. */
export function changeOf(row: ChangesRow): ChangeLine | null {
  const { Kind, Key, Before, After } = row;
  const { Node: node = "", ID = "", Service = "" } = After ?? Before ?? {};
  const step = !Before ? 0 : After ? 1 : 2;
  const common = {
    row,
    atMs: timeOf(row),
    mark: (["+", "~", "−"] as const)[step],
    title: Key,
    name: Key,
    text: (["was created", "was changed", "was deleted"] as const)[step],
  };
  switch (Kind) {
    case "kv":
      if (row.ExpiresAt !== undefined)
        return { ...common, kind: "keys", view: "kv", mark: "~", text: "was given a TTL" };
      if (lostItsTtl(row)) return { ...common, kind: "keys", view: "kv", mark: "~", text: "had its TTL removed" };
      if ((Before?.Session ?? "") === (After?.Session ?? "")) return { ...common, kind: "keys", view: "kv" };
      if (!After) return { ...common, kind: "locks", view: "kv" };
      return {
        ...common,
        kind: "locks",
        view: "kv",
        mark: "lock",
        text: After.Session ? "was locked" : "was unlocked",
      };
    case "config":
      return { ...common, kind: "config", view: "config" };
    case "node":
      return {
        ...common,
        kind: "catalog",
        view: "nodes",
        node,
        text: (["was registered", "was changed", "was removed"] as const)[step],
      };
    case "service":
      return {
        ...common,
        kind: "catalog",
        view: "services",
        node,
        name: Service,
        title: ID,
        detail: (After ?? Before)?.Meta?.scheme && addressOf((After ?? Before)!),
        text: `${["was registered on", "was changed on", "was removed from"][step]} ${node}`,
      };
    case "token":
    case "policy":
    case "role":
      return {
        ...common,
        kind: "access",
        view: "acls",
        title: `${Kind} ${(After ?? Before)?.Name || (After ?? Before)?.Description || Key}`,
        name: `${Kind === "policy" ? "policies" : `${Kind}s`}/${ID || Key}`,
      };
    case "check":
      return healthChange(row);
    default:
      return null;
  }
}

function healthChange(row: ChangesRow): ChangeLine | null {
  const check = (row.After ?? row.Before) as CheckRow & Fields;
  const from = statusIn(row.Before);
  const to = statusIn(row.After);
  if (from === to || (!row.After && from !== "maintenance")) return null;
  // Its instance may have other checks, so the line says nothing about the whole.
  const named = `the check “${check.Name || check.CheckID}”`;
  let text = `${to === "warning" ? "has a warning from" : "fails"} ${named}`;
  if (!row.Before && to === "critical" && hasNoResult(check)) return null;
  if (to === "passing") text = `passes ${named}${hasNoResult(row.Before ?? {}) ? "" : " again"}`;
  if (to === "maintenance") text = "entered maintenance";
  else if (from === "maintenance") text = "left maintenance";
  else if (check.CheckID === "serfHealth") text = to === "passing" ? "answers again" : "stopped answering";
  return {
    row,
    atMs: timeOf(row),
    kind: "health",
    mark: to,
    text,
    node: check.Node,
    title: check.ServiceID || check.Node,
    view: check.ServiceID ? "services" : "nodes",
    name: check.ServiceName || check.Node,
    detail: to === "passing" ? "" : firstLine(check.Output || check.Notes || ""),
  };
}

const statusIn = (check: Fields | null | undefined): Status => (check ? statusOfCheck(check as CheckRow) : "passing");
/** When a row was written, in milliseconds. */
export const timeOf = ({ Time }: ChangesRow): number => Date.parse(Time);

/** Whether a path has the service's name as a segment, with or without an extension. */
export const mentions = (path: string, service: string): boolean =>
  `/${path}/`.includes(`/${service}/`) || `/${path}`.includes(`/${service}.`);

/** How long before a failure a change may have caused it. */
export const HINT_MS = 60_000;

/**
 * Finds a likely cause of a service's failure: the last change, shortly before it, to a key, config entry or
 * registration that has the service's name. A service with no healthy instance may have lost them one by one. `reasons`
 * groups those instances by why they get no traffic, and a change shortly before any critical group failed counts too.
 */
export function changeBefore(
  {
    view,
    name,
    status,
    sinceMs,
    reasons = [],
  }: Pick<HealthProblem, "view" | "name" | "status" | "sinceMs"> & Partial<HealthProblem>,
  oldestFirst: readonly ChangeLine[],
): ChangeLine | undefined {
  if (sinceMs === undefined || view !== "services" || !isFailure(status)) return undefined;
  const starts = [sinceMs, ...reasons.flatMap((reason) => (reason.status === "critical" && reason.sinceMs) || [])];
  return oldestFirst.findLast(
    (change) =>
      change.atMs < sinceMs &&
      change.kind !== "health" &&
      change.kind !== "locks" &&
      change.kind !== "access" &&
      change.view !== "nodes" &&
      starts.some((ms) => change.atMs < ms && change.atMs >= ms - HINT_MS) &&
      mentions(change.name, name),
  );
}

/** Begins the sentence about that change: "5 s before this began," is followed by the change's title and text. */
export const leadOf = ({ atMs }: ChangeLine, sinceMs: number): string =>
  `${duration(Math.max(1000, sinceMs - atMs))} before this began,`;

/** Whether a row gives a check another status, or its first. */
export const changesStatus = ({ Kind, Before, After }: ChangesRow): boolean =>
  Kind === "check" && Before?.Status !== After?.Status;
