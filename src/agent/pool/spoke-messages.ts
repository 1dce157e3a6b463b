// The WebSocket messages between a spoke (spoke-pool.ts) and its hub (hub-pool.ts), sent as JSON in text frames. A
// spoke cannot be called, so its hub represents it in the datacenter. Spokes also send a plain `ping`, which the
// hub's platform answers with `pong` even during hibernation.
import type { MemberEventKind, MemberStatus, MemberView, Tags, ProtocolVersions } from "../../gossip/types.ts";
import {
  bool,
  bytes,
  decode,
  DecodeError,
  type Decoder,
  int,
  list,
  map,
  object,
  string,
} from "../../util/decode-json.ts";

/** Where a spoke opens its WebSocket. */
export const SPOKE_PATH = "/rpc/1/leaf";
/** The keepalive frame. It does not wake the hub. */
export const PING_TEXT = "ping";
/** The reply to `PING_TEXT`. */
export const PONG_TEXT = "pong";

/** How a spoke describes itself. */
export interface SpokeRecord {
  readonly name: string;
  readonly tags: Tags;
  readonly versions: ProtocolVersions;
}

/** A message from a spoke. `ref` is echoed in `done`. */
export type SpokeMessage =
  | ({ type: "hello" } & SpokeRecord)
  | { type: "leave" }
  | { type: "event"; ref: number; name: string; payload: Uint8Array; coalesce: boolean }
  | { type: "force-leave"; ref: number; name: string; prune: boolean };

/** A message from a hub. */
export type HubMessage =
  /** The spoke was admitted. Lists all members, including the spoke. */
  | { type: "welcome"; members: readonly MemberView[] }
  | { type: "member"; event: MemberEventKind; member: MemberView }
  | { type: "event"; time: number; name: string; payload: Uint8Array; coalesce: boolean }
  /** `why` is the error, or "" on success. */
  | { type: "done"; ref: number; found: boolean; why: string }
  /** The spoke was not admitted or sent an invalid message. The socket closes next. */
  | { type: "refused"; why: string }
  | { type: "left" };

/** The close codes that a hub uses. */
export const CLOSED = { left: 4000, replaced: 4001, silent: 4002, refused: 4003 } as const;

/** Encodes a message as JSON, with bytes in base64. */
export function encodeMessage(message: SpokeMessage | HubMessage): string {
  return JSON.stringify(message, (_key, value: unknown) => (value instanceof Uint8Array ? value.toBase64() : value));
}

/** Decodes a spoke's message. Returns null if it is invalid. */
export const decodeSpokeMessage = (text: string): SpokeMessage | null => read(spokeForms, text) as SpokeMessage | null;

/** Decodes a hub's message. Returns null if it is invalid. */
export const decodeHubMessage = (text: string): HubMessage | null => read(hubForms, text) as HubMessage | null;

const versions = object({
  protocolMin: int,
  protocolMax: int,
  protocolCurrent: int,
  delegateMin: int,
  delegateMax: int,
  delegateCurrent: int,
});
const statuses: readonly MemberStatus[] = ["alive", "leaving", "left", "failed"];
const kinds: readonly MemberEventKind[] = ["join", "leave", "failed", "update", "reap"];

function oneOf<T extends string>(values: readonly T[]): Decoder<T> {
  return (value, path) => {
    if (values.some((each) => each === value)) return value as T;
    throw new DecodeError(`${path} must be one of ${values.join(", ")}`);
  };
}

const memberFields = object({
  name: string,
  address: string,
  tags: map(string),
  versions,
  status: oneOf(statuses),
  incarnation: int,
});
/** The `hub` field is ignored, since the sender is the only hub. */
const member: Decoder<MemberView> = (value, path) => ({ ...memberFields(value, path), hub: null });

const spokeForms: Forms = {
  hello: object({ name: string, tags: map(string), versions }),
  leave: object({}),
  event: object({ ref: int, name: string, payload: bytes, coalesce: bool }),
  "force-leave": object({ ref: int, name: string, prune: bool }),
};
const hubForms: Forms = {
  welcome: object({ members: list(member) }),
  member: object({ event: oneOf(kinds), member }),
  event: object({ time: int, name: string, payload: bytes, coalesce: bool }),
  done: object({ ref: int, found: bool, why: string }),
  refused: object({ why: string }),
  left: object({}),
};

type Forms = Readonly<Record<string, Decoder<object>>>;

function read(forms: Forms, text: string): object | null {
  try {
    const value = JSON.parse(text) as unknown;
    const type = typeof value === "object" && value !== null ? (value as { type?: unknown }).type : undefined;
    const form = typeof type === "string" && Object.hasOwn(forms, type) ? forms[type] : undefined;
    return form === undefined ? null : { type, ...decode(form, value) };
  } catch {
    // Malformed, or from an incompatible version.
    return null;
  }
}
