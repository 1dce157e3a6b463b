// Reads where the `telemetry` block sends metrics.
import type { UserMap } from "../types/records.ts";
import { quote } from "../util/quote.ts";
import type { RowContext } from "./settings/row.ts";

/** A server that takes statsd lines. */
export interface StatsdSink {
  name: "statsd" | "statsite" | "dogstatsd";
  address: StatsdAddress;
}

/** `unix` is a Unix socket of either type. */
export type StatsdAddress =
  | { network: "udp" | "tcp"; host: string; port: number }
  | { network: "unix" | "unixgram" | "unixstream"; path: string };

/** An OpenTelemetry collector. */
export interface OtlpConfig {
  url: string;
  headers: UserMap;
  hasUnits?: boolean;
}

const STATSD_KEYS = [
  ["statsd", "telemetry.statsd_address"],
  ["statsite", "telemetry.statsite_address"],
  ["dogstatsd", "telemetry.dogstatsd_addr"],
] as const;
const HOST_PORT = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})$/i;
const UNIX_SOCKET = /^(unix|unixgram|unixstream):\/\/(\/.+)$/;
const HTTP_URL = /^(https?:\/\/(?:\[[\da-f:.]+\]|[\w.-]+)(?::\d{1,5})?)(\/[^\s?#]*)?$/i;

/** An invalid address only produces a warning, so that the agent still starts. */
export function statsdSinks({ reader, warnings }: RowContext): StatsdSink[] {
  return STATSD_KEYS.flatMap(([name, key]) => {
    const written = reader.string(key);
    if (written === "") return [];
    const address = statsdAddress(name, written);
    if (address !== null) return [{ name, address }];
    warnings.push(
      `${key} ${quote(written)} is ignored: use host:port${name === "dogstatsd" ? " or unix:///path" : ""}`,
    );
    return [];
  });
}

function statsdAddress(name: StatsdSink["name"], written: string): StatsdAddress | null {
  const [, network, path] = UNIX_SOCKET.exec(written) ?? [];
  if (name === "dogstatsd" && path !== undefined) return { network, path } as StatsdAddress;
  const [, ipv6, host, digits = "0"] = HOST_PORT.exec(written) ?? [];
  const port = Number(digits);
  if (port < 1 || port > 65_535) return null;
  return { network: name === "statsite" ? "tcp" : "udp", host: ipv6 || host || "localhost", port };
}

/** The errors quote no values, because those may hold credentials. */
export function otlpOf({ reader }: RowContext): OtlpConfig | null {
  const endpoint = reader.string("telemetry.otlp_endpoint");
  const headers = reader.stringMap("telemetry.otlp_headers");
  if (endpoint === "") {
    if (Object.keys(headers).length > 0) reader.errors.push("telemetry.otlp_headers needs telemetry.otlp_endpoint");
    return null;
  }
  const [, origin, path = "/"] = HTTP_URL.exec(endpoint) ?? [];
  if (origin === undefined)
    reader.errors.push("telemetry.otlp_endpoint must be http[s]://host[:port][/path]; put credentials in otlp_headers");
  if (Object.entries(headers).some(([name, value]) => !/^[\w.-]+$/.test(name) || /[^ -~]/.test(value)))
    reader.errors.push("telemetry.otlp_headers must map header names to printable ASCII");
  return {
    url: `${origin}${path === "/" ? "/v1/metrics" : path}`,
    headers,
    hasUnits: reader.bool("telemetry.otlp_units"),
  };
}
