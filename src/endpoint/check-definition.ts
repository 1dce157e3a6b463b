// The `Definition` of a catalog check, which external runners such as consul-esm read. It is stored as Consul returns
// it, under Consul's names and without zero values. A malformed one is refused, because Go clients could not decode any
// list that contained it.
import type { UserMap } from "../types/records.ts";
import { bool, type Decoder, duration, int, list, map, mapped, object, string } from "../util/decode-json.ts";
import { formatDuration } from "../util/duration.ts";
import { toUserMap } from "../util/user-map.ts";

const span = mapped(duration, (ns) => (ns === 0 ? "" : formatDuration(ns)));

const fields = object({
  Interval: span,
  OutputMaxSize: int,
  Timeout: span,
  DeregisterCriticalServiceAfter: span,
  HTTP: string,
  TLSServerName: string,
  TLSSkipVerify: bool,
  Header: map(list(string)),
  Method: string,
  Body: string,
  DisableRedirects: bool,
  TCP: string,
  TCPUseTLS: bool,
  UDP: string,
  H2PING: string,
  OSService: string,
  H2PingUseTLS: bool,
  ScriptArgs: list(string),
  DockerContainerID: string,
  Shell: string,
  GRPC: string,
  GRPCUseTLS: bool,
  AliasNode: string,
  AliasService: string,
  TTL: duration,
  SessionName: string,
});

const isZero = (value: unknown): boolean =>
  typeof value === "object" ? Object.keys(value as object).length === 0 : !value;

/** Decodes a check definition. An absent one becomes an empty map. */
export const checkDefinition: Decoder<UserMap<unknown>> = mapped(fields, (given) =>
  toUserMap(Object.entries(given).filter(([, value]) => !isZero(value))),
);
