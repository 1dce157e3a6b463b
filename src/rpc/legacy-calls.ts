// Version 0.1.0 has a path and an encoding of its own for each action. This table translates both ways: a call to one
// of these paths becomes an anonymous request, and an action that the peer does not know is sent again in the old form.
import { decode, encode } from "../codec/value.ts";
import { OperationalError } from "../types/error.ts";
import { concat, isUtf8, text, utf8 } from "../util/bytes.ts";
import { noPath } from "./errors.ts";

/** The path on which version 0.1.0 sends a request to its leader. It implies `leaderOnly`. */
export const LEGACY_LEADER_PATH = "/rpc/1/call";

interface Addressed {
  readonly args: unknown;
  readonly datacenter: string;
}

/** The old form of one action. The reply is the encoded result, or empty if there is none. */
export interface LegacyCall {
  readonly path: string;
  /** The name of the action. */
  readonly name: string;
  readonly leaderOnly?: true;
  /** Other datacenters may call it through a gateway. */
  readonly isAtGateway?: true;
  write(request: Addressed): Uint8Array;
  /** @throws OperationalError if the body is malformed. */
  read(body: Uint8Array): Addressed;
}

type Form = Pick<LegacyCall, "write" | "read">;

const NAME_BYTES_MAX = 255;

/** The error for a call that no agent would send. */
export const malformedCall = (): OperationalError =>
  new OperationalError("invalid-request", "a call between agents is malformed");

const EMPTY: Form = { write: () => new Uint8Array(0), read: () => ({ args: null, datacenter: "" }) };
const BYTES: Form = {
  write: ({ args }) => args as Uint8Array,
  read: (body) => ({ args: body.slice(), datacenter: "" }),
};
const VALUE: Form = { write: ({ args }) => encode(args), read: (body) => ({ args: decode(body), datacenter: "" }) };
const SNAPSHOT_SAVE: Form = {
  write: ({ args, datacenter }) => encode({ ...(args as object), datacenter }),
  read(body) {
    const { stale, datacenter } = (decode(body) ?? {}) as Record<string, unknown>;
    if (typeof datacenter !== "string") throw malformedCall();
    return { args: { stale }, datacenter };
  },
};

/** One length byte and the datacenter's name, followed by the inner form. */
const withDatacenter = (inner: Form): Form => ({
  write(request) {
    const name = utf8(request.datacenter);
    if (name.length > NAME_BYTES_MAX) throw noPath();
    return concat([Uint8Array.of(name.length), name, inner.write(request)]);
  },
  read(body) {
    const end = 1 + (body[0] ?? NAME_BYTES_MAX);
    const name = body.subarray(1, end);
    if (end > body.length || !isUtf8(name)) throw malformedCall();
    return { args: inner.read(body.subarray(end)).args, datacenter: text(name) };
  },
});

/** All old forms. */
export const LEGACY_CALLS: readonly LegacyCall[] = [
  { path: "/rpc/1/datacenters", name: "datacenter.list", ...EMPTY },
  { path: "/rpc/1/event", name: "event.fire", isAtGateway: true, ...withDatacenter(VALUE) },
  { path: "/rpc/1/backup", name: "snapshot.save", isAtGateway: true, ...SNAPSHOT_SAVE },
  { path: "/rpc/1/forward-restore", name: "snapshot.restore", isAtGateway: true, ...withDatacenter(BYTES) },
  { path: "/rpc/1/restore", name: "snapshot.restore", leaderOnly: true, ...BYTES },
  { path: "/rpc/1/keyring", name: "keyring.all-pools", ...VALUE },
  { path: "/rpc/1/keyring-lan", name: "keyring.lan-pool", isAtGateway: true, ...VALUE },
];

/** The old form of an action, if it has one. */
export const legacyCallOf = (name: string, leaderOnly: boolean): LegacyCall | undefined =>
  LEGACY_CALLS.find((call) => call.name === name && (call.leaderOnly ?? false) === leaderOnly);
