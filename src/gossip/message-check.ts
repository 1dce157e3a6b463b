// Validates that a correct member could have sent a message or update. Network input may hold any values of the right
// type, so this runs before anything else uses it.
import { isObject } from "../util/is-object.ts";
import { PARTS_MAX, PARTS_MIN } from "./digest.ts";
import { isIncarnation } from "./incarnation.ts";
import { LAMPORT_TIME_MAX } from "./lamport.ts";
import { NAME_LENGTH_MAX } from "./options.ts";
import { tagsSize, textSize } from "./update-size.ts";
import type {
  GossipAnswer,
  GossipCoordinate,
  GossipLimits,
  MemberRecord,
  MemberRow,
  PoolState,
  Request,
  Update,
  ProtocolVersions,
} from "./types.ts";

const ADDRESS_LENGTH_MAX = 300;
const TIMEOUT_MAX_MS = 600_000;
/** Maximum updates per message. Far more than any piggyback budget allows. */
const UPDATES_MAX = 4096;

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isName(value: unknown): value is string {
  return typeof value === "string" && value !== "" && value.length <= NAME_LENGTH_MAX;
}

/** True for a Lamport time, which orders intents and user events. */
function isTime(value: unknown): boolean {
  return isCount(value) && value <= LAMPORT_TIME_MAX;
}

function isVersions(value: ProtocolVersions): boolean {
  if (!isObject(value)) return false;
  return (
    isCount(value.protocolMin) &&
    isCount(value.protocolMax) &&
    isCount(value.protocolCurrent) &&
    isCount(value.delegateMin) &&
    isCount(value.delegateMax) &&
    isCount(value.delegateCurrent)
  );
}

/** True if the record is well formed and has either an address or a hub. */
function isRecord(value: MemberRecord, limits: GossipLimits): boolean {
  if (!isObject(value) || !isName(value.name) || !isObject(value.tags) || !isVersions(value.versions)) return false;
  if (typeof value.address !== "string" || value.address.length > ADDRESS_LENGTH_MAX) return false;
  if (value.hub === null ? value.address === "" : value.address !== "" || !isName(value.hub)) return false;
  const { tags } = value;
  let units = 0;
  for (const name in tags) {
    const tag = tags[name];
    if (typeof tag !== "string") return false;
    units += name.length + tag.length + 2;
  }
  // A UTF-16 unit takes at most three bytes, and two more units cover the lengths. So most tags need no measuring.
  return 3 * units <= limits.tagBytes || tagsSize(tags) <= limits.tagBytes;
}

/** True if the update is well formed and within the limits. */
export function isUpdate(update: Update, limits: GossipLimits): boolean {
  if (!isObject(update)) return false;
  switch (update.type) {
    case "alive":
      return isIncarnation(update.incarnation) && isRecord(update.member, limits);
    case "suspect":
    case "dead":
      return isIncarnation(update.incarnation) && isName(update.name) && isName(update.from);
    case "join-intent":
      return isName(update.name) && isTime(update.time);
    case "leave-intent":
      return isName(update.name) && isTime(update.time) && typeof update.prune === "boolean";
    case "user-event":
      return (
        isTime(update.time) &&
        typeof update.name === "string" &&
        update.payload instanceof Uint8Array &&
        textSize(update.name) + update.payload.length <= limits.userEventBytes &&
        typeof update.coalesce === "boolean"
      );
    default:
      return false;
  }
}

function isRow(row: MemberRow, limits: GossipLimits): boolean {
  return (
    isObject(row) &&
    isRecord(row.member, limits) &&
    isIncarnation(row.incarnation) &&
    (row.state === "alive" || row.state === "suspect" || row.state === "dead" || row.state === "left") &&
    typeof row.leaving === "boolean" &&
    isTime(row.time)
  );
}

/** True if every row and event is valid. One invalid item invalidates the whole state. */
function isState(state: PoolState, limits: GossipLimits): boolean {
  if (!isObject(state) || !Array.isArray(state.members) || !Array.isArray(state.events)) return false;
  if (!isTime(state.time) || !isTime(state.eventTime) || state.members.length > limits.members) return false;
  // Events can share a Lamport time, so there may be more events than buffer slots.
  if (state.events.length > 16 * limits.eventBuffer) return false;
  return (
    state.members.every((row) => isRow(row, limits)) &&
    state.events.every((event) => isUpdate(event, limits) && event.type === "user-event")
  );
}

function isUpdates(value: readonly Update[]): boolean {
  return Array.isArray(value) && value.length <= UPDATES_MAX;
}

/** A digest splits the pool's state into parts. This checks a list of their hashes, or of their positions. */
function isParts(value: readonly number[]): boolean {
  return Array.isArray(value) && value.length <= PARTS_MAX && value.every(isCount);
}

/** True if the request is well formed. Its updates are checked separately, by `isUpdate`. */
export function isRequest(message: Request, limits: GossipLimits): boolean {
  if (!isObject(message) || !isName(message.from)) return false;
  switch (message.type) {
    case "ping":
      return isName(message.target) && isUpdates(message.updates) && isCount(message.received);
    case "indirect-ping":
      return (
        isName(message.target) &&
        isUpdates(message.updates) &&
        message.timeoutMs > 0 &&
        message.timeoutMs <= TIMEOUT_MAX_MS
      );
    case "rumours":
      return isUpdates(message.updates);
    case "push-pull":
      return typeof message.join === "boolean" && isState(message.state, limits);
    case "digest":
      return (
        isName(message.target) &&
        isCount(message.salt) &&
        isParts(message.hashes) &&
        (message.hashes.length === 0 || message.hashes.length >= PARTS_MIN) &&
        isState(message.state, limits)
      );
    case "who-holds":
      return isName(message.name);
    default:
      return false;
  }
}

/** True if all components are finite numbers. */
function isCoordinate(value: GossipCoordinate): boolean {
  if (!isObject(value) || !Array.isArray(value.Vec)) return false;
  return [...value.Vec, value.Error, value.Adjustment, value.Height].every((part) => Number.isFinite(part));
}

/** True if the reply is well formed. */
export function isAnswer(message: GossipAnswer, limits: GossipLimits): boolean {
  if (!isObject(message)) return false;
  if (message.type === "refused") return typeof message.reason === "string" && typeof message.text === "string";
  if (!isName(message.from)) return false;
  switch (message.type) {
    case "ack":
      return (
        isUpdates(message.updates) &&
        isCount(message.sequence) &&
        (message.coordinate === null || isCoordinate(message.coordinate))
      );
    case "nack":
      return isUpdates(message.updates);
    case "push-pull-answer":
      return isState(message.state, limits);
    case "digest-answer":
      return isParts(message.parts) && isState(message.state, limits);
    case "holder":
      return (
        message.address === null ||
        (typeof message.address === "string" && message.address.length <= ADDRESS_LENGTH_MAX)
      );
    default:
      return false;
  }
}
