// The `backup` block: continuous backups to an archive. Not in Consul.
import { parseAgeMs } from "../util/moment.ts";
import { quote } from "../util/quote.ts";
import type { RowContext } from "./settings/row.ts";

/** The settings of continuous backups. */
export interface BackupConfig {
  /** The archive's URL. It may contain secrets, so show it only through `shownUrl`. */
  to: string;
  everyMs: number;
  snapshotEveryMs: number;
  keepMs: number;
  keyFile: string;
  /** A new archive may be started without a key. */
  allowsPlaintext: boolean;
  verifies: boolean;
  /** How long expired objects stay for a restore that is reading them. Only tests change it. */
  graceMs: number;
  /** How much log may wait for a slow storage. */
  waitingBytesMax: number;
}

const DAY_MS = 86_400_000;
const URL_FORM = /^(?:file:\/\/\/.|(?:s3|r2|rediss?|https?):\/\/[^/?#\s])/;

/** Returns what is wrong with the URL of an archive, or null. */
export function archiveUrlFlaw(url: string): string | null {
  if (URL_FORM.test(url)) return null;
  return "must be file:///path, s3://bucket/path, r2://bucket/path, redis://host:port/0/path or https://host/path";
}

/** Removes the user, the password, and all of the query except for a bucket's region and endpoint. */
export function shownUrl(url: string): string {
  // An "@" after a "?" may be in a password or in the query, so neither side is safe to show.
  if (/^(?!file:|s3:|r2:)[^?]*\?.*@/s.test(url)) return `${/^\w+:\/\//.exec(url)?.[0] ?? ""}<hidden>`;
  // The path of a bucket may contain an "@", but its name cannot contain a ":".
  const login = /^(?:s3|r2):/.test(url) ? /^(\w+:\/\/)[^/?:]*:[^?]*@/ : /^(?!file:)(\w+:\/\/).*@/s;
  const [place = "", query = ""] = url.replace(login, "$1").split("?");
  const shown = query.split("&").filter((pair) => /^(?:region|endpoint)=[^@]*$/.test(pair));
  return place.replace(/^(\w+:\/\/)[^/]*@/, "$1") + (shown.length === 0 ? "" : `?${shown.join("&")}`);
}

/** Reads the block, adding any errors to the reader. Returns null if backups are off or this is not a server. */
export function backupOf({ reader }: RowContext): BackupConfig | null {
  const to = reader.string("backup.to").trim();
  const keyFile = reader.string("backup.key_file");
  const verify = reader.string("backup.verify");
  const { errors } = reader;
  if (to === "") {
    if (keyFile !== "") errors.push("backup.key_file is set, but backup.to is not");
    return null;
  }
  const flaw = archiveUrlFlaw(to);
  if (flaw !== null) errors.push(`backup.to ${flaw}`);
  if (verify !== "on" && verify !== "off") errors.push(`backup.verify must be "on" or "off", not ${quote(verify)}`);
  const durationMs = (path: string, least: string): number => {
    const written = reader.string(path);
    const ms = parseAgeMs(written) ?? 0;
    if (ms < (parseAgeMs(least) as number))
      errors.push(`${path} must be a duration of at least ${least}, not ${quote(written)}`);
    return ms;
  };
  const backup: BackupConfig = {
    to,
    everyMs: durationMs("backup.every", "100ms"),
    snapshotEveryMs: durationMs("backup.snapshot_every", "1m"),
    keepMs: durationMs("backup.keep", "1h"),
    keyFile,
    // An archive in a local folder needs no key, because its files are as private as those of the data directory.
    allowsPlaintext: reader.bool("backup.allow_plaintext") || to.startsWith("file:"),
    verifies: verify === "on",
    graceMs: DAY_MS,
    waitingBytesMax: 64 * 1024 * 1024,
  };
  return reader.bool("server") ? backup : null;
}
