// The layout of Consul's `state.bin`: a header, then for each record a type byte and a MessagePack value.
import { OperationalError } from "../../../types/error.ts";
import { decode, DecodeError, object } from "../../../util/decode-json.ts";
import type { Pause } from "../../../util/interruptible-work.ts";
import { raftIndex } from "./go-types.ts";
import { type BinaryFields, Unpacker } from "./msgpack.ts";

/** The record types, under the names that `consul snapshot inspect` shows. */
export const TYPE = {
  Register: 0,
  KVS: 2,
  Session: 3,
  Tombstone: 5,
  CoordinateBatchUpdate: 6,
  PreparedQuery: 7,
  Autopilot: 9,
  Intention: 12,
  ConnectCA: 13,
  ConnectCAProviderState: 14,
  ConnectCAConfig: 15,
  Index: 16,
  ACLToken: 17,
  ACLPolicy: 19,
  ConfigEntry: 22,
  ACLRole: 23,
  ACLBindingRule: 25,
  ACLAuthMethod: 27,
  ChunkingState: 29,
  FederationState: 30,
  SystemMetadata: 31,
  ServiceVirtualIP: 32,
  FreeVirtualIP: 33,
  Peering: 35,
  PeeringTrustBundle: 38,
  PeeringSecret: 40,
} as const;

const NAMES = new Map<number, string>(Object.entries(TYPE).map(([name, type]) => [type, name]));

/** The name of a record type. */
export const typeName = (type: number): string => NAMES.get(type) ?? `Unknown(${type})`;

/** By record type: the fields that hold bytes. Consul's MessagePack does not tell bytes from text. */
const BINARY = new Map<number, BinaryFields>([
  [TYPE.KVS, { Value: {} }],
  [TYPE.Intention, { CreatedAt: {}, UpdatedAt: {} }],
  [TYPE.ACLToken, { Hash: {}, CreateTime: {}, ExpirationTime: {} }],
  [TYPE.ACLPolicy, { Hash: {} }],
  [TYPE.ACLRole, { Hash: {} }],
  [TYPE.ConfigEntry, {}],
]);

/** One record of a Consul snapshot. */
export interface ConsulRecord {
  readonly type: number;
  readonly value: unknown;
  /** The encoded record, including its type. A view into the state. */
  readonly bytes: Uint8Array;
}

/** The number of records between two pauses: a few milliseconds of work. */
export const SLICE_RECORDS = 500;

const header = object({ LastIndex: raftIndex });

/**
 * Calls `visit` with each record, and returns the index in the header.
 * @throws OperationalError `invalid-request` if the state is malformed or `visit` throws a DecodeError.
 */
export async function visitRecords(
  state: Uint8Array,
  visit: (record: ConsulRecord) => void,
  pause?: Pause,
): Promise<number> {
  const input = new Unpacker(state);
  let type: number | null = null;
  let from = 0;
  try {
    const { LastIndex } = decode(header, input.value());
    if (LastIndex === 0) throw new DecodeError("it has no index");
    for (let count = 1; !input.isAtEnd; count++) {
      from = input.offset;
      type = input.byte();
      const value = input.value(BINARY.get(type));
      visit({ type, value, bytes: state.subarray(from, input.offset) });
      if (count % SLICE_RECORDS === 0) await pause?.();
    }
    return LastIndex;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const where = type === null ? "the header" : `the ${typeName(type)} record at byte ${from}`;
    const why = error.message.replace(/^json: /, "");
    throw new OperationalError("invalid-request", `cannot read ${where} of the Consul snapshot: ${why}`);
  }
}
