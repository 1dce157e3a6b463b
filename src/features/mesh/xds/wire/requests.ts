// Reads what xDS clients send (envoy/service/discovery/v3/discovery.proto). Envoy's `node` lists hundreds of
// extensions, and many streams acknowledge at once, so this reads only the fields that we use and skips the rest.
import { invalid } from "../../../../types/error.ts";
import { text } from "../../../../util/bytes.ts";
import { type ResourceKind, TYPE_URLS } from "../resources/source.ts";

/** The most resources that one request may name. */
export const NAMES_MAX = 10_000;
/** The most entries of a node's metadata. */
const METADATA_MAX = 1000;
/** Texts that only describe something are cut to this length. */
const LABEL_BYTES_MAX = 1024;
const REASON_BYTES_MAX = 4096;

/** A subscription, which may also accept or reject the last response. */
export interface DiscoveryRequest {
  /** Null for a type that we do not serve. */
  readonly kind: ResourceKind | null;
  readonly typeUrl: string;
  /** The last version that the client accepted, or "". */
  readonly version: string;
  /** The response that this answers, or "". */
  readonly nonce: string;
  readonly names: readonly string[];
  /** Why the client rejected that response, or null if it did not. */
  readonly error: string | null;
  /** Input for `decodeNode`. It is a view of the message. Only a stream's first request is sure to have it. */
  readonly node: Uint8Array | null;
}

/** How a client describes itself. */
export interface ClientNode {
  readonly id: string;
  readonly cluster: string;
  /** Lists, objects and nulls are left out. */
  readonly metadata: ReadonlyMap<string, string | number | boolean>;
  /** Such as "envoy" or "gRPC Go". */
  readonly agentName: string;
  /** Such as "1.37.0", or "". */
  readonly agentVersion: string;
}

const KINDS = new Map<string, ResourceKind>(
  Object.entries(TYPE_URLS).map(([kind, url]) => [url, kind as ResourceKind]),
);
const VARINT = 0;
const FIXED_64 = 1;
const BYTES = 2;
const FIXED_32 = 5;

function malformed(why: string): never {
  throw invalid(`The message is not a valid DiscoveryRequest: ${why}`);
}

/** Steps through the fields of one message. */
class ProtobufFields {
  /** The current field. */
  number = 0;
  readonly #message: Uint8Array;
  #type = 0;
  #start = 0;
  #end = 0;
  #value = 0;

  constructor(message: Uint8Array) {
    this.#message = message;
  }

  next(): boolean {
    if (this.#end === this.#message.length) return false;
    const tag = this.#varint();
    if (tag < 8 || tag > 0xffffffff) malformed("a field has an impossible number");
    this.number = tag >>> 3;
    const type = (this.#type = tag & 7);
    let length = 0;
    if (type === VARINT) this.#value = this.#varint();
    else if (type === BYTES) length = this.#varint();
    else if (type === FIXED_64 || type === FIXED_32) length = type === FIXED_64 ? 8 : 4;
    else malformed(`field ${this.number} has the wire type ${type}`);
    this.#start = this.#end;
    this.#end += length;
    if (this.#end > this.#message.length) malformed(`field ${this.number} is cut short`);
    return true;
  }

  bytes(type: number = BYTES): Uint8Array {
    this.#expect(type);
    return this.#message.subarray(this.#start, this.#end);
  }

  /** Cutting a decoded text instead would keep all of it in memory. */
  text(bytesMax?: number): string {
    return text(this.bytes().subarray(0, bytesMax));
  }

  fields(): ProtobufFields {
    return new ProtobufFields(this.bytes());
  }

  integer(): number {
    this.#expect(VARINT);
    return this.#value;
  }

  double(): number {
    const { buffer, byteOffset } = this.bytes(FIXED_64);
    return new DataView(buffer, byteOffset).getFloat64(0, true);
  }

  #expect(type: number): void {
    if (this.#type !== type) malformed(`field ${this.number} has the wrong type`);
  }

  #varint(): number {
    for (let value = 0, scale = 1; scale < 2 ** 70; scale *= 128) {
      const byte = this.#message[this.#end++] ?? malformed("a number is cut short");
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    return malformed("a number is too long");
  }
}

/** @throws OperationalError "invalid-request" if the message is malformed or names too many resources */
export function decodeRequest(message: Uint8Array): DiscoveryRequest {
  let typeUrl = "";
  let version = "";
  let nonce = "";
  let error: string | null = null;
  let node: Uint8Array | null = null;
  const names: string[] = [];
  for (const field = new ProtobufFields(message); field.next();) {
    if (field.number === 1) version = field.text(LABEL_BYTES_MAX);
    else if (field.number === 2) node = field.bytes();
    else if (field.number === 4) typeUrl = field.text();
    else if (field.number === 5) nonce = field.text(LABEL_BYTES_MAX);
    else if (field.number === 6) error = reasonOf(field.fields());
    else if (field.number === 3 && names.push(field.text()) > NAMES_MAX)
      throw invalid(`A request may name at most ${NAMES_MAX} resources`);
  }
  return { kind: KINDS.get(typeUrl) ?? null, typeUrl, version, nonce, names, error, node };
}

/** Envoy may put a long dump before what is wrong, so the end is kept too. */
function shortened(reason: Uint8Array): string {
  if (reason.length <= REASON_BYTES_MAX) return text(reason);
  const half = REASON_BYTES_MAX / 2;
  return `${text(reason.subarray(0, half))}...${text(reason.subarray(3 - half))}`;
}

function reasonOf(status: ProtobufFields): string {
  let reason = "";
  while (status.next()) if (status.number === 2) reason = shortened(status.bytes());
  return reason || "the client gave no reason";
}

/** @throws OperationalError "invalid-request" if the node is malformed or has too much metadata */
export function decodeNode(node: Uint8Array): ClientNode {
  let id = "";
  let cluster = "";
  let agentName = "";
  let agentVersion = "";
  const metadata = new Map<string, string | number | boolean>();
  for (const field = new ProtobufFields(node); field.next();) {
    if (field.number === 1) id = field.text();
    else if (field.number === 2) cluster = field.text();
    else if (field.number === 3) readStruct(field.fields(), metadata);
    else if (field.number === 6) agentName = field.text(LABEL_BYTES_MAX);
    else if (field.number === 7) agentVersion = field.text(LABEL_BYTES_MAX);
    else if (field.number === 8) agentVersion = versionOf(field.fields());
  }
  return { id, cluster, metadata, agentName, agentVersion };
}

function readStruct(struct: ProtobufFields, into: Map<string, string | number | boolean>): void {
  while (struct.next()) {
    if (struct.number !== 1) continue;
    let key = "";
    let value: string | number | boolean | null = null;
    for (const entry = struct.fields(); entry.next();) {
      if (entry.number === 1) key = entry.text();
      if (entry.number !== 2) continue;
      for (const kind = entry.fields(); kind.next();) {
        if (kind.number === 2) value = kind.double();
        else if (kind.number === 3) value = kind.text();
        else if (kind.number === 4) value = kind.integer() !== 0;
      }
    }
    if (value !== null && into.set(key, value).size > METADATA_MAX)
      throw invalid(`A node's metadata may have at most ${METADATA_MAX} entries`);
  }
}

function versionOf(build: ProtobufFields): string {
  const parts = [0, 0, 0];
  while (build.next()) {
    if (build.number !== 1) continue;
    for (const part = build.fields(); part.next();) if (part.number <= 3) parts[part.number - 1] = part.integer();
  }
  return parts.join(".");
}
