// The recovery file: all that a new first server needs besides a backup. It is base64 between two marker lines, so it
// survives editors, mail and password managers.
import { sha256 } from "@noble/hashes/sha2.js";
import { invalid } from "../../../types/error.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { concat, equal, text, utf8 } from "../../../util/bytes.ts";
import { flag, list, nullable, number, record, text as string } from "../../../util/shape-check.ts";
import { type Rotation, rotationForm } from "./rotation.ts";

/** What the file says. */
export interface RecoveryFileContents {
  readonly datacenter: string;
  readonly primaryDatacenter: string;
  readonly domain: string;
  readonly savedMs: number;
  /** When the anonymous token was made. It tells datacenters of one name apart. */
  readonly foundedMs: number;
  /** The agent CA, with its key. */
  readonly authority: string;
  readonly rotation: Rotation | null;
  readonly gossipKey: string;
  readonly caSecrets: readonly string[];
  readonly hasMesh: boolean;
  /** Not above 0 if it is closed. */
  readonly grpcPort: number;
  /** The `backup` block, with the lines of its key file. */
  readonly backup: { readonly settings: BackupSettings; readonly keys: readonly string[] } | null;
  /** The catalog has the members' addresses, but not their ports. */
  readonly gossipPorts: readonly number[];
  /** The servers of other datacenters. */
  readonly joinWan: readonly string[];
  readonly replicationToken: string;
}

/** The leader's reply to a request for the file. The fingerprint is sent back once the file has been saved. */
export interface IssuedRecoveryFile {
  File: string;
  Fingerprint: string;
  /** The file that was saved last has a backup or a key that this one lacks. */
  LosesBackup: boolean;
}

type BackupSettings = Readonly<Record<"to" | "every" | "snapshot_every" | "keep" | "verify", string>>;

const VERSION = 1;
const CHECKSUM_BYTES = 8;
const BEGIN = "-----BEGIN PROCONSUL RECOVERY FILE-----";
const END = "-----END PROCONSUL RECOVERY FILE-----";
/** Editors may turn the dashes into others. */
const ARMOURED = /BEGINPROCONSULRECOVERYFILE[^A-Za-z\d+/]*([A-Za-z\d+/=]*)/i;

const form = record<RecoveryFileContents>({
  datacenter: string,
  primaryDatacenter: string,
  domain: string,
  savedMs: number,
  foundedMs: number,
  authority: string,
  rotation: nullable(rotationForm),
  gossipKey: string,
  caSecrets: list(string),
  hasMesh: flag,
  grpcPort: number,
  backup: nullable(
    record({
      settings: record({ to: string, every: string, snapshot_every: string, keep: string, verify: string }),
      keys: list(string),
    }),
  ),
  gossipPorts: list(number),
  joinWan: list(string),
  replicationToken: string,
});

const checksumOf = (bytes: Uint8Array): Uint8Array => sha256(bytes).subarray(0, CHECKSUM_BYTES);

/** The text of the file. */
export function formatRecovery(recovery: RecoveryFileContents): string {
  const body = concat([Uint8Array.of(VERSION), utf8(JSON.stringify(recovery))]);
  return [
    `The keys of datacenter ${recovery.datacenter}, saved ${new Date(recovery.savedMs).toISOString()}.`,
    "Keep them secret, and away from the servers. If every server is lost, run: proconsul init -rebuild=FILE",
    BEGIN,
    ...concat([body, checksumOf(body)])
      .toBase64()
      .match(/.{1,64}/g)!,
    `${END}\n`,
  ].join("\n");
}

/** Ignores other text around it, spaces and quoting. @throws OperationalError, which never shows the text. */
export function parseRecovery(given: string): RecoveryFileContents {
  const [, encoded] = ARMOURED.exec(given.replaceAll(/[\s>"\u200b]/g, "")) ?? [];
  if (encoded === undefined)
    throw invalid(`This is not a file from "proconsul recovery-file save", which has the line ${BEGIN}`);
  const damaged = invalid("The recovery file is incomplete or has a wrong character: copy all of it again");
  let bytes: Uint8Array;
  try {
    bytes = decodeBase64(encoded);
  } catch {
    throw damaged;
  }
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  if (!equal(checksumOf(body), bytes.subarray(-CHECKSUM_BYTES))) throw damaged;
  if (body[0] !== VERSION) throw invalid("This recovery file comes from a newer version: upgrade this program");
  const recovery = JSON.parse(text(body.subarray(1))) as RecoveryFileContents;
  if (form(recovery) !== null) throw damaged;
  return recovery;
}

/** The parts without which a rebuild would fail, by their names in messages. */
const ESSENTIALS: Readonly<Record<string, (recovery: RecoveryFileContents) => unknown>> = {
  "the agent CA": ({ authority }) => authority.trim(),
  "the gossip key": ({ gossipKey }) => gossipKey,
  "the CA's secret": ({ caSecrets }) => caSecrets.toSorted(),
  "the backup's URL": ({ backup }) => backup?.settings.to,
  "the backup's key": ({ backup }) => backup?.keys[0],
  "the replication token": ({ replicationToken }) => replicationToken,
  "the servers of other datacenters": ({ joinWan }) => joinWan.toSorted(),
};

/** A short digest of each essential part. They are keyed, because a URL may hold a weak password. */
export const fingerprintOf = (recovery: RecoveryFileContents): string =>
  Object.values(ESSENTIALS)
    .map((part) =>
      sha256(utf8(JSON.stringify([recovery.caSecrets.toSorted()[0], part(recovery)])))
        .toHex()
        .slice(0, 8),
    )
    .join("-");

/** The names of the parts in which two fingerprints differ. */
export function changesBetween(a: string, b: string): string[] {
  const changed = Object.keys(ESSENTIALS).filter((_, at) => a.split("-")[at] !== b.split("-")[at]);
  // A new secret changes every digest.
  return changed.length === Object.keys(ESSENTIALS).length ? ["the CA's secret"] : changed;
}

/** True if the file with that fingerprint has a backup, or a key, that `recovery` lacks. */
export function losesBackup(saved: string, recovery: RecoveryFileContents): boolean {
  const differs = (part: string, backup: RecoveryFileContents["backup"]): boolean =>
    changesBetween(saved, fingerprintOf({ ...recovery, backup })).includes(part);
  const { backup } = recovery;
  if (backup === null) return differs("the backup's URL", null);
  // After a change of keys, the old one is further down in the key file.
  const choices = [[], ...backup.keys.map((key) => [key])];
  return choices.every((keys) => differs("the backup's key", { ...backup, keys }));
}
