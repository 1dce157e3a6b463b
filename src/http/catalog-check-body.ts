// The definition of a check in the catalog: what somebody else who runs it (consul-esm) is told. It is kept by Consul's names
// and without what is zero, as Consul shows it. One of another form is refused: a client in Go could not read any list with it.
import type { UserMap } from "../types/records.ts";
import { bool, type Decoder, duration, int, list, map, mapped, object, string } from "../util/decode.ts";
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

/** A definition as it is sent; empty when absent. */
export const checkDefinition: Decoder<UserMap<unknown>> = mapped(fields, (given) =>
  toUserMap(Object.entries(given).filter(([, value]) => !isZero(value))),
);
