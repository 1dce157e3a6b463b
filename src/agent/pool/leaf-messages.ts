// What a leaf and its anchor say to each other on their WebSocket, as JSON in text frames. A leaf is an agent that nobody
// calls; its anchor speaks for it in the datacenter (src/agent/pool/anchor-pool.ts, leaf-pool.ts). Beside these there is `ping`, which the
// platform of an anchor answers with `pong` while the anchor sleeps.
import type { MemberEventKind, MemberStatus, MemberView, Tags, Versions } from "../../gossip/types.ts";
import { encodeBase64 } from "../../util/base64.ts";
import { bool, bytes, decode, DecodeError, type Decoder, int, list, map, object, string } from "../../util/decode.ts";

/** Where a leaf opens its WebSocket. */
export const LEAF_PATH = "/rpc/1/leaf";
/** A text frame that costs its anchor nothing, and its answer. */
export const PING_TEXT = "ping";
/** That answer. */
export const PONG_TEXT = "pong";

/** How a leaf describes itself. */
export interface LeafRecord {
  readonly name: string;
  readonly tags: Tags;
  readonly versions: Versions;
}

/** From a leaf. `ref` comes back in `done`. */
export type LeafMessage =
  | ({ type: "hello" } & LeafRecord)
  | { type: "leave" }
  | { type: "event"; ref: number; name: string; payload: Uint8Array; coalesce: boolean }
  | { type: "force-leave"; ref: number; name: string; prune: boolean };

/** From an anchor. */
export type AnchorMessage =
  /** The leaf is a member; these are all of them, itself among them. */
  | { type: "welcome"; members: readonly MemberView[] }
  | { type: "member"; event: MemberEventKind; member: MemberView }
  | { type: "event"; time: number; name: string; payload: Uint8Array; coalesce: boolean }
  /** `why` is "" when it is done. */
  | { type: "done"; ref: number; found: boolean; why: string }
  /** The leaf may not come in, or said what the anchor cannot take; the socket is closed after this. */
  | { type: "refused"; why: string }
  | { type: "left" };

/** Why an anchor closes a leaf's socket. */
export const CLOSED = { left: 4000, replaced: 4001, silent: 4002, refused: 4003 } as const;

/** A message as it is sent. */
export function encodeMessage(message: LeafMessage | AnchorMessage): string {
  return JSON.stringify(message, (_key, value: unknown) => (value instanceof Uint8Array ? encodeBase64(value) : value));
}

/** What a leaf sent; null when it is nothing that a leaf sends. */
export const decodeLeafMessage = (text: string): LeafMessage | null => read(leafForms, text) as LeafMessage | null;

/** What an anchor sent; null when it is nothing that an anchor sends. */
export const decodeAnchorMessage = (text: string): AnchorMessage | null =>
  read(anchorForms, text) as AnchorMessage | null;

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
    throw new DecodeError(`${path} is none of ${values.join(", ")}`);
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
/** Nobody hears of anchors from an anchor: it is the only one. */
const member: Decoder<MemberView> = (value, path) => ({ ...memberFields(value, path), anchor: null });

const leafForms: Forms = {
  hello: object({ name: string, tags: map(string), versions }),
  leave: object({}),
  event: object({ ref: int, name: string, payload: bytes, coalesce: bool }),
  "force-leave": object({ ref: int, name: string, prune: bool }),
};
const anchorForms: Forms = {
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
    // Whatever is wrong with it, nobody of this version sent it.
    return null;
  }
}
