// Notes in the store that the recovery file has been saved. The note is the description of a local token without
// rights: so it needs no new table, every server knows it, and a restore does not take it back.
import { sha256 } from "@noble/hashes/sha2.js";
import { tokenHash } from "../../../acl/hash.ts";
import type { Command } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import { utf8, uuid } from "../../../util/bytes.ts";
import type { SigningHost } from "../agent-ca.ts";

/** Which file was saved last. */
export interface SavedMark {
  readonly savedMs: number;
  readonly fingerprint: string;
}

const DESCRIBED = /^Without rights\. Notes that the recovery file was saved at (\S+): ([\da-f-]+)$/;

const accessorOf = (datacenter: string): string => uuid(sha256(utf8(`recovery file ${datacenter}`)).slice(0, 16));

/** Null if no file has been saved. */
export function savedMark(state: StateStore, datacenter: string): SavedMark | null {
  const [, time, fingerprint] = DESCRIBED.exec(state.aclToken(accessorOf(datacenter)).value?.Description ?? "") ?? [];
  const savedMs = Date.parse(time ?? "");
  return fingerprint === undefined || Number.isNaN(savedMs) ? null : { savedMs, fingerprint };
}

/** The command that writes the note. */
export function markSaved(state: StateStore, datacenter: string, mark: SavedMark, host: SigningHost): Command {
  const AccessorID = accessorOf(datacenter);
  const before = state.aclToken(AccessorID).value;
  const time = new Date(mark.savedMs).toISOString();
  const fields = {
    Description: `Without rights. Notes that the recovery file was saved at ${time}: ${mark.fingerprint}`,
    Local: true,
  };
  const { SecretID = uuid(host.random(16)), CreateTime = host.wall() } = before ?? {};
  const token = { AccessorID, SecretID, ...fields, CreateTime, Hash: tokenHash(fields) };
  return { type: "acl.token-set", token, isNew: before === null };
}
