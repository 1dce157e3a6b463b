// The two secrets from which agents set themselves up. Each is one word: a prefix, and then JSON and a checksum in
// base64url. Both follow from the datacenter's keys alone, so the servers store nothing about them.
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { invalid } from "../../../types/error.ts";
import { encodeBase64Url } from "../../../util/base64.ts";
import { concat, equal, text, utf8 } from "../../../util/bytes.ts";
import { flag, integer, list, nullable, number, record, text as string } from "../../../util/shape-check.ts";
import { certificateIn, derOf } from "../keys/agent-ca.ts";
import {
  bytesOf,
  CHECKSUM_BYTES,
  checksumOf,
  digestOf,
  type InvitationText,
  unwrapped,
} from "../joining/invitation-text.ts";
import { progressOf, rotationForm, withRoster } from "../keys/rotation.ts";
import type { RecoveryFileContents } from "../keys/recovery-file.ts";
import { SECRET_VARIABLE } from "./variables.ts";

type ServerKeys = Pick<
  RecoveryFileContents,
  "primaryDatacenter" | "authority" | "rotation" | "gossipKey" | "caSecrets" | "hasMesh" | "grpcPort"
>;

/** What the secrets of a datacenter are made from. */
export type DatacenterKeys = ServerKeys & Pick<RecoveryFileContents, "datacenter" | "domain">;

/** What a secret says. */
export interface SetupSecret {
  readonly datacenter: string;
  readonly domain: string;
  /** How many lock-outs and rotations came before it. */
  readonly generation: number;
  /** The agent CA's certificate, in PEM. */
  readonly certificate: string;
  /** What a client agent shows to join, in base64url. */
  readonly joinKey: string;
  /** Null in the secret of client agents. */
  readonly server: (ServerKeys & { readonly managementToken: string }) | null;
}

const PREFIX = "pcs1_";
const DIGEST_DIGITS = 8;
const COMMENT = /^[ \t]*#.*/gm;
/** What stands before the word in its file, and the next variable there. */
const BEFORE = new RegExp(`^[^]*?${SECRET_VARIABLE}[ \\t]*=`);
const AFTER = /\n[ \t]*(?:export +)?\w+=[^]*/;

const form = record<SetupSecret>({
  datacenter: string,
  domain: string,
  generation: integer,
  certificate: string,
  joinKey: string,
  server: nullable(
    record({
      primaryDatacenter: string,
      authority: string,
      rotation: nullable(rotationForm),
      gossipKey: string,
      caSecrets: list(string),
      hasMesh: flag,
      grpcPort: number,
      managementToken: string,
    }),
  ),
});

/** Only servers can compute it, and every lock-out changes it. @param authority the CA with its key */
export const joinKeyOf = (authority: string, datacenter: string, generation: number): Uint8Array =>
  hmac(sha256, utf8(authority), utf8(`join ${datacenter} ${generation}`));

/** @param managementToken for a datacenter that the servers form from nothing */
export function secretsOf(keys: DatacenterKeys, managementToken: string): Record<"server" | "client", SetupSecret> {
  const { datacenter, domain, primaryDatacenter, authority, gossipKey, caSecrets, hasMesh, grpcPort } = keys;
  const { generation } = progressOf(keys.rotation);
  const joinKey = encodeBase64Url(joinKeyOf(authority, datacenter, generation));
  const client = { datacenter, domain, generation, certificate: certificateIn(authority), joinKey, server: null };
  // The roster grows with the datacenter, so a new server gets it from the leader.
  const rotation = keys.rotation && withRoster(keys.rotation, []);
  const server = { primaryDatacenter, authority, rotation, gossipKey, caSecrets, hasMesh, grpcPort, managementToken };
  return { client, server: { ...client, server } };
}

/** Changes with every key that a new agent needs. It is no secret. */
export const digestOfSecret = ({ joinKey, server }: SetupSecret): string =>
  digestOf(utf8(JSON.stringify([joinKey, server?.gossipKey, server?.caSecrets.toSorted()]))).slice(0, DIGEST_DIGITS);

/** A client agent joins as with an invitation that names no servers. */
export function asInvitation({ certificate, joinKey, datacenter, domain }: SetupSecret): InvitationText {
  const authority = derOf(certificate);
  const secret = bytesOf(joinKey);
  return { authorityHash: sha256(authority), authority, secret, datacenter, domain, servers: [], isSecret: true };
}

/** The text of its file, which Compose, systemd and shells can read too. */
export function formatSecret(secret: SetupSecret): string {
  const body = utf8(JSON.stringify(secret));
  return `${SECRET_VARIABLE}=${PREFIX}${encodeBase64Url(concat([body, checksumOf(body)]))}\n`;
}

/** Takes the file's text or only its word, also if it is wrapped. @throws OperationalError without the text */
export function parseSecret(given: string): SetupSecret {
  const { word } = unwrapped(given.replaceAll(COMMENT, "").replace(BEFORE, "").replace(AFTER, ""));
  if (!word.startsWith(PREFIX)) throw invalid(whatElse(word));
  const bytes = bytesOf(word.slice(PREFIX.length));
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  const secret = equal(checksumOf(body), bytes.subarray(-CHECKSUM_BYTES)) ? jsonOf(body) : null;
  if (secret === null || form(secret) !== null)
    throw invalid("The secret is incomplete or has a wrong character: copy all of it again");
  return secret;
}

function jsonOf(bytes: Uint8Array): SetupSecret | null {
  try {
    return JSON.parse(text(bytes)) as SetupSecret;
  } catch {
    // The parser's message would quote a key.
    return null;
  }
}

function whatElse(word: string): string {
  if (/^pcs\d+_/.test(word)) return "This secret comes from a newer version: upgrade this program";
  if (/^pci\d+_/.test(word)) return "This is an invitation, which belongs in PROCONSUL_INVITATION";
  const what = word === "" ? "It is empty" : `This is not a secret, which starts with ${PREFIX}`;
  return `${what}: use server.env or client.env from "proconsul secrets create"`;
}
