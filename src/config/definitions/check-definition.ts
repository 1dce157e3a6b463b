// Decodes health check definitions from files and requests.
// https://developer.hashicorp.com/consul/docs/reference/service/health-check
import { invalid } from "../../types/error.ts";
import { bool, duration, int, list, map, mapped, object, optional, string } from "../../util/decode-json.ts";
import type { Decoded, Decoder } from "../../util/decode-json.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { quote } from "../../util/quote.ts";
import type { CheckStatus, UserMap } from "../../types/records.ts";
import { decodeDefinition, DefinitionError, type DefinitionOptions, strictFields } from "./definition-decoder.ts";
import { fileDuration } from "../file-duration.ts";

/** The kind of check, or "" if the definition specifies none. */
export type CheckType =
  | "grpc"
  | "http"
  | "ttl"
  | "tcp"
  | "udp"
  | "alias"
  | "docker"
  | "script"
  | "h2ping"
  | "os_service"
  | "";

/** A check definition. Absent strings are ""; absent numbers and durations are 0. */
export interface ParsedCheck {
  /** "" if not given. A node check then uses its name, and a service check gets an id from `serviceChecks`. */
  id: string;
  name: string;
  notes: string;
  /** For a standalone definition, the service that the check belongs to. */
  serviceId: string;
  /** The status until the first result; "" for critical. */
  status: CheckStatus | "";
  token: string;
  type: CheckType;
  /** The program and its arguments, for script and docker checks. */
  args: string[];
  http: string;
  method: string;
  header: UserMap<string[]>;
  body: string;
  disableRedirects: boolean;
  h2ping: string;
  h2pingUseTls: boolean;
  tcp: string;
  tcpUseTls: boolean;
  udp: string;
  grpc: string;
  grpcUseTls: boolean;
  osService: string;
  dockerContainerId: string;
  shell: string;
  aliasNode: string;
  aliasService: string;
  tlsServerName: string;
  tlsSkipVerify: boolean;
  intervalMs: number;
  timeoutMs: number;
  ttlMs: number;
  deregisterCriticalServiceAfterMs: number;
  /** The durations as Consul shows them: Go's form ("1m0s" for "60s"), "" when 0. */
  interval: string;
  timeout: string;
  ttl: string;
  deregisterCriticalServiceAfter: string;
  successBeforePassing: number;
  failuresBeforeWarning: number;
  failuresBeforeCritical: number;
  /** 0 for the agent's `check_output_max_size`. */
  outputBytesMax: number;
}

const fieldsWith = (duration: Decoder<number>) =>
  object(
    {
      CheckID: string,
      Name: string,
      Notes: string,
      ServiceID: string,
      Status: string,
      Token: string,
      ScriptArgs: list(string),
      HTTP: string,
      Method: string,
      Header: map(list(string)),
      Body: string,
      DisableRedirects: bool,
      H2PING: string,
      H2PingUseTLS: optional(bool),
      TCP: string,
      TCPUseTLS: bool,
      UDP: string,
      GRPC: string,
      GRPCUseTLS: bool,
      OSService: string,
      DockerContainerID: string,
      Shell: string,
      AliasNode: string,
      AliasService: string,
      TLSServerName: string,
      TLSSkipVerify: bool,
      Interval: duration,
      Timeout: duration,
      TTL: duration,
      DeregisterCriticalServiceAfter: duration,
      SuccessBeforePassing: int,
      FailuresBeforeWarning: int,
      FailuresBeforeCritical: int,
      OutputMaxSize: int,
    },
    { ...strictFields, aliases: { CheckID: ["ID"], ScriptArgs: ["Args"] } },
  );
const inFile = fieldsWith(fileDuration);
type Fields = Decoded<ReturnType<typeof fieldsWith>>;

/** Decoders that leave validation to `checkFault`. @throws DecodeError */
export const checkFields: Readonly<Record<DefinitionOptions["source"], Decoder<ParsedCheck>>> = {
  http: mapped(fieldsWith(duration), checkOf),
  file: (value, path) => {
    const check = checkOf(inFile(value, path));
    if (typeof value === "object" && value !== null) written.set(check, value);
    return check;
  },
};

/** Maps a check to its source object, so that errors can give a file position. */
const written: WeakMap<ParsedCheck, object> = new WeakMap();

/** Creates an error that points to the check's position in its file. */
export function checkError(check: ParsedCheck, message: string): DefinitionError {
  const object = written.get(check);
  return new DefinitionError(message, object === undefined ? null : { object, key: "" });
}

function checkOf(given: Fields): ParsedCheck {
  const check: ParsedCheck = {
    id: given.CheckID,
    name: given.Name,
    notes: given.Notes,
    serviceId: given.ServiceID,
    // The caller validates the status, because Consul has three different errors for it.
    status: given.Status as CheckStatus | "",
    token: given.Token,
    type: "",
    args: given.ScriptArgs,
    http: given.HTTP,
    method: given.Method,
    header: given.Header,
    body: given.Body,
    disableRedirects: given.DisableRedirects,
    h2ping: given.H2PING,
    h2pingUseTls: given.H2PingUseTLS ?? given.H2PING !== "",
    tcp: given.TCP,
    tcpUseTls: given.TCPUseTLS,
    udp: given.UDP,
    grpc: given.GRPC,
    grpcUseTls: given.GRPCUseTLS,
    osService: given.OSService,
    dockerContainerId: given.DockerContainerID,
    shell: given.Shell,
    aliasNode: given.AliasNode,
    aliasService: given.AliasService,
    tlsServerName: given.TLSServerName,
    tlsSkipVerify: given.TLSSkipVerify,
    intervalMs: given.Interval / nsPerMs,
    timeoutMs: given.Timeout / nsPerMs,
    ttlMs: given.TTL / nsPerMs,
    deregisterCriticalServiceAfterMs: given.DeregisterCriticalServiceAfter / nsPerMs,
    interval: shown(given.Interval),
    timeout: shown(given.Timeout),
    ttl: shown(given.TTL),
    deregisterCriticalServiceAfter: shown(given.DeregisterCriticalServiceAfter),
    successBeforePassing: given.SuccessBeforePassing,
    failuresBeforeWarning: given.FailuresBeforeWarning,
    failuresBeforeCritical: given.FailuresBeforeCritical,
    outputBytesMax: given.OutputMaxSize,
  };
  if (check.failuresBeforeWarning === 0) check.failuresBeforeWarning = check.failuresBeforeCritical;
  check.type = typeOf(check);
  return check;
}

function shown(ns: number): string {
  return ns === 0 ? "" : formatDuration(ns);
}

/** If a definition fits several types, the first in Consul's order wins. */
function typeOf(check: ParsedCheck): CheckType {
  const polled = check.intervalMs > 0;
  if (check.grpc !== "" && polled) return "grpc";
  if (check.http !== "" && polled) return "http";
  if (check.ttlMs > 0) return "ttl";
  if (check.tcp !== "" && polled) return "tcp";
  if (check.udp !== "" && polled) return "udp";
  if (isAlias(check)) return "alias";
  if (check.args.length > 0) return check.dockerContainerId !== "" && polled ? "docker" : "script";
  if (check.h2ping !== "" && polled) return "h2ping";
  return check.osService !== "" && polled ? "os_service" : "";
}

function isAlias(check: ParsedCheck): boolean {
  return check.aliasNode !== "" || check.aliasService !== "";
}

/** Validates everything but the status. Returns an error message (Consul's, where it has one) or null. */
export function checkFault(check: ParsedCheck): string | null {
  const targets = [check.http, check.tcp, check.udp, check.grpc, check.h2ping, check.osService];
  const polled = check.args.length > 0 || targets.some((target) => target !== "");
  const alias = isAlias(check);
  if (check.intervalMs > 0 && check.ttlMs > 0) return "Interval and TTL cannot both be specified";
  if (polled && check.intervalMs <= 0) {
    return "Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks";
  }
  if (polled && alias) return "Interval cannot be set for Alias checks";
  if (alias && check.ttlMs > 0) return "TTL must be not be set for Alias checks";
  if (!polled && !alias && check.ttlMs <= 0) return "TTL must be > 0 for TTL checks";
  if (check.outputBytesMax < 0) return "MaxOutputMaxSize must be positive";
  if (check.failuresBeforeWarning > check.failuresBeforeCritical) {
    return "FailuresBeforeWarning can't be higher than FailuresBeforeCritical";
  }
  return null;
}

const INITIAL_STATUSES = ["", "passing", "warning", "critical"] as const;

/**
 * True if the check's initial status is valid. With `warnings`, as for the agent's own files, an invalid one is
 * replaced and accepted, because Consul also starts with such a file.
 */
export function acceptStatus(check: ParsedCheck, { warnings }: DefinitionOptions): boolean {
  const { status } = check;
  if (INITIAL_STATUSES.includes(status)) return true;
  if (warnings === undefined) return false;
  check.status = INITIAL_STATUSES.find((each) => each === status.toLowerCase()) ?? "critical";
  warnings.push(`the check status ${quote(status)} is read as ${check.status}`);
  return true;
}

/**
 * Decodes a node check: the body of `PUT /v1/agent/check/register`, or an item of `checks` in a file.
 * @throws OperationalError `invalid-request` with Consul's message.
 */
export function decodeCheckDefinition(raw: unknown, options: DefinitionOptions): ParsedCheck {
  const check = decodeDefinition(checkFields[options.source], raw, options);
  const fromFile = options.source === "file";
  if (check.name === "" && !(fromFile && check.id !== "")) throw invalid("Missing check name");
  if (!acceptStatus(check, options)) throw invalid("Bad check status");
  const fault = checkFault(check);
  if (fault !== null) throw invalid(fromFile ? fault : `Invalid check: ${fault}`);
  if (check.id === "") check.id = check.name;
  return check;
}
