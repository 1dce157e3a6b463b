// `enable_syslog`, `syslog_facility`, and `syslog_address`, which Consul does not have.
import { quote } from "../util/quote.ts";
import type { RowContext } from "./settings/row.ts";

/** Where syslog messages go. */
export interface SyslogConfig {
  /** The number of RFC 5424, section 6.2.1. */
  facility: number;
  to: { type: "unix"; path: string } | { type: "udp"; host: string; port: number };
}

const FACILITIES = "KERN USER MAIL DAEMON AUTH SYSLOG LPR NEWS UUCP CRON AUTHPRIV FTP".split(" ");
const LOCAL0 = 16;

/** Returns null if syslog is off. */
export function syslogConfig({ reader, warnings }: RowContext): SyslogConfig | null {
  if (!reader.bool("enable_syslog")) return null;
  const facility = facilityOf(reader.string("syslog_facility").toUpperCase(), warnings);
  const address = reader.string("syslog_address");
  const [, path] = /^unix:\/\/(.+)$/.exec(address) ?? [];
  if (path !== undefined) return { facility, to: { type: "unix", path } };
  const [, host, digits = "514"] = /^udp:\/\/(\[[\da-f:.]+\]|[\w.-]+)(?::(\d+))?$/i.exec(address) ?? [];
  const port = Number(digits);
  if (host !== undefined && port > 0 && port <= 65_535)
    return { facility, to: { type: "udp", host: host.replace(/[[\]]/g, ""), port } };
  reader.errors.push(`syslog_address must be unix://<path> or udp://<host>:<port>, not ${quote(address)}`);
  return null;
}

function facilityOf(name: string, warnings: string[]): number {
  if (/^LOCAL[0-7]$/.test(name)) return LOCAL0 + Number(name.at(-1));
  if (FACILITIES.includes(name)) return FACILITIES.indexOf(name);
  warnings.push(`syslog_facility: ${quote(name)} is unknown, so LOCAL0 is used`);
  return LOCAL0;
}
