// Encodes and decodes persisted services and checks. A record that fails to decode is treated as corrupt. Missing
// fields decode as empty, so that later versions can add fields.
import { sha256 } from "@noble/hashes/sha2.js";
import type { CheckKind, CheckSpec } from "../../check/spec.ts";
import type { HealthCheck } from "../../types/records.ts";
import { SERVICE_FIELDS, type ServiceContent } from "../../util/catalog-fields.ts";
import {
  bool,
  decode,
  DecodeError,
  type Decoder,
  float,
  int,
  list,
  map,
  mapped,
  nullable,
  object,
  string,
} from "../../util/decode-json.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { parseJson, stringifyJson } from "../../util/json.ts";
import type { LocalCheck, LocalService } from "./local-state.ts";

/** A service registered through the API, without the fields that the agent fills in. */
export interface PersistedService {
  Token: string;
  /** Registered as another service's sidecar. */
  Sidecar: boolean;
  Service: ServiceContent;
}

/** A check registered through the API, or a maintenance check (`Spec` is null). */
export interface PersistedCheck {
  Token: string;
  Check: Pick<HealthCheck, "CheckID" | "Name" | "Notes" | "ServiceID" | "Interval" | "Timeout">;
  Spec: CheckSpec | null;
  /** The token of its heartbeats, once `Token` is of no use. */
  HeartbeatToken?: string | null;
}

/** A removal that has not reached the catalog. */
export interface PersistedRemoval {
  /** `service/` or `check/`, and then the ID. */
  Key: string;
  CheckIDs: string[];
  By: { Token: string; Local: boolean }[];
}

/** A check's last result. `Expires` is in seconds since the epoch; 0 means never. */
export interface PersistedState {
  CheckID: string;
  Kind: string;
  Status: string;
  Output: string;
  Expires: number;
}

const timing = {
  intervalMs: float,
  timeoutMs: float,
  successBeforePassing: int,
  failuresBeforeWarning: int,
  failuresBeforeCritical: int,
  deregisterCriticalServiceAfterMs: float,
  outputBytesMax: int,
};

const tls = { tlsServerName: string, tlsSkipVerify: bool };

/** Decoders for the fields specific to each kind of check. */
const targets: { readonly [K in CheckKind]: Decoder<object> } = {
  ttl: object({ ttlMs: float }),
  http: object({
    url: string,
    method: string,
    headers: map(list(string)),
    body: string,
    disableRedirects: bool,
    ...tls,
  }),
  tcp: object({ address: string, useTls: bool, ...tls }),
  alias: object({ node: string, serviceId: string }),
  script: object({ args: list(string) }),
  udp: object({ address: string }),
  docker: object({ container: string, args: list(string) }),
  os_service: object({ service: string }),
  grpc: object({ address: string, service: string, useTls: bool, ...tls }),
  h2ping: object({ address: string, useTls: bool, ...tls }),
};

const timingFields = object(timing);
const kindField = object({ kind: string });

const spec: Decoder<CheckSpec> = (value, path) => {
  const { kind } = kindField(value, path);
  if (!Object.hasOwn(targets, kind)) throw new DecodeError(`unknown kind of check ${JSON.stringify(kind)}`);
  const target = targets[kind as CheckKind](value, path);
  return { ...timingFields(value, path), kind, ...target } as CheckSpec;
};

/** Decodes a service record. */
export const persistedService: Decoder<PersistedService> = object({
  Token: string,
  Sidecar: bool,
  Service: named(object(SERVICE_FIELDS), "ID"),
});

const checkFields = object({
  CheckID: string,
  Name: string,
  Notes: string,
  ServiceID: string,
  Interval: string,
  Timeout: string,
});

/** Decodes a check record. */
export const persistedCheck: Decoder<PersistedCheck> = object({
  Token: string,
  Check: named(checkFields, "CheckID"),
  Spec: nullable(spec),
  HeartbeatToken: nullable(string),
});

/** Decodes a removal record. */
export const persistedRemoval: Decoder<PersistedRemoval> = object({
  Key: string,
  CheckIDs: list(string),
  By: list(object({ Token: string, Local: bool })),
});

/** Decodes a check state record. */
export const persistedState: Decoder<PersistedState> = object({
  CheckID: string,
  Kind: string,
  Status: string,
  Output: string,
  Expires: int,
});

/** Refuses a record without an id. */
function named<T extends Record<K, string>, K extends string>(decoder: Decoder<T>, id: K): Decoder<T> {
  return mapped(decoder, (record) => {
    if (record[id] === "") throw new DecodeError(`${id} is missing`);
    return record;
  });
}

/** Encodes a service record. */
export function encodeService({
  service,
  token,
  isSidecar,
}: Pick<LocalService, "service" | "token" | "isSidecar">): Uint8Array {
  const { Node: _node, PeerName: _peer, CreateIndex: _created, ModifyIndex: _modified, ...Service } = service;
  return seal({ Token: token, Sidecar: isSidecar, Service } satisfies PersistedService);
}

/** Encodes a check record. */
export function encodeCheck({
  check,
  declared,
  token,
  heartbeat,
}: Pick<LocalCheck, "check" | "declared" | "token" | "heartbeat">): Uint8Array {
  const { CheckID, Name, Notes, ServiceID, Interval, Timeout } = check;
  const Check = { CheckID, Name, Notes, ServiceID, Interval, Timeout };
  const lent = heartbeat?.isKept === true && { HeartbeatToken: heartbeat.token };
  return seal({ Token: token, Check, Spec: declared, ...lent } satisfies PersistedCheck);
}

/** Encodes a check state record. */
export function encodeState(state: PersistedState): Uint8Array {
  return seal(state);
}

/** Encodes a record as a line of JSON, followed by a line with its SHA-256. */
export function seal(record: object): Uint8Array {
  const line = `${stringifyJson(record)}\n`;
  return utf8(`${line}sha256:${sha256(utf8(line)).toHex()}\n`);
}

/** Decodes a record. @throws Error if the checksum does not match or the record has the wrong shape. */
export function decodeRecord<T>(decoder: Decoder<T>, bytes: Uint8Array): T {
  const all = text(bytes);
  const at = all.lastIndexOf("sha256:");
  if (at < 0 || all.slice(at) !== `sha256:${sha256(utf8(all.slice(0, at))).toHex()}\n`) {
    throw new Error("checksum mismatch: the file is damaged");
  }
  return decode(decoder, parseJson(all.slice(0, at)));
}
