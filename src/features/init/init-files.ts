// What `init` keeps. Every file in the data directory holds a secret, or permits something.
import type { ConfigSource } from "../../config/merge.ts";
import type { Blobs } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { text } from "../../util/bytes.ts";
import type { Validator } from "../../util/shape-check.ts";

/** The files in the data directory. */
export const FILES = {
  /** The settings that are secret, such as the gossip key and the agent's tokens. */
  settings: "init-settings.json",
  /** On a server: the agent CA, its key, and its links to earlier CAs. */
  authority: "agent-authority.pem",
  /** On a client agent: a `KeptCertificate`. */
  certificate: "agent-certificate.json",
  /** The key by which a lock-out knows this machine. It never leaves it. */
  machineKey: "machine-key.pem",
  /** The latest `Rotation`. It exists after the first lock-out. */
  rotation: "rotation.json",
  /** Lets this server start a new group, once. On an adopted server, it holds the token of its registrations. */
  mayBootstrap: "may-found",
  /** On a server from a secret, until the leader has given it its tokens. It holds the first management token. */
  awaitsAdmission: "awaits-admission",
  /** On an adopted server that had watches: a `WatchToken`. */
  watchToken: "watch-token.json",
  /** On a rebuilt server: the keys of the archive. */
  backupKey: "backup.key",
  /** Makes a rebuilt server call the nodes of its catalog, at the gossip ports that it lists. */
  recall: "recall-members.json",
  /** The node IDs of the servers that a rebuilt server replaces, while client agents may follow it at once. */
  replaces: "replaced-servers.json",
  /** The time of a rebuild that replaces the original. It lets this server take over invited Workers. */
  rebuiltAt: "rebuilt-at",
  /** The advertised address, if it was given and the machine has had it. So it is not one behind NAT. */
  ownAddress: "own-address",
  /** For the operator. The agent reads it only while it bootstraps the datacenter. */
  managementToken: "management.token",
  /** Exists while `init` has not finished. It holds the machine's key, so that a repeat spends no second use. */
  unfinished: "init-unfinished",
} as const;

/**
 * Exists while `init -adopt` has not finished, and names the configuration directory. It is not `unfinished`, because
 * that lets a repeated `init` remove the log.
 */
export const ADOPTING = "adoption-unfinished";

/** The folder of the CA's certificate, because an agent warns about other files among its settings. */
export const CA_DIR = "tls";
/** That certificate, in the configuration directory. */
export const CA_FILE: string = `${CA_DIR}/agent-ca.pem`;
/** The environment variable by which the `agent` command joins. */
export const INVITATION_VARIABLE = "PROCONSUL_INVITATION";

/** The names that a new datacenter may have. */
export const DATACENTER_NAME: RegExp = /^[a-z\d_-]{1,64}$/;
/** That rule in words. */
export const DATACENTER_NAME_RULE =
  "A datacenter's name has up to 64 lower-case letters, digits, dashes and underscores";

/** A certificate with its key. Times are epoch milliseconds. */
export interface HeldCertificate {
  /** The agent's certificate, and then the CA's. */
  readonly chain: string;
  readonly key: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** A client agent's certificate, and the `host:port` of the servers that can renew it. */
export interface KeptCertificate extends HeldCertificate {
  readonly servers: readonly string[];
}

/** @throws OperationalError that says how to set the machine up again. */
export async function readOwn(blobs: Blobs, name: string): Promise<string> {
  const bytes = await blobs.read(name);
  if (bytes !== null) return text(bytes);
  throw new OperationalError(
    "refused",
    `tls.managed: the data directory has no ${name}. Check that data_dir is the one of init. If it was wiped, delete init.hcl and tls/agent-ca.pem, empty the ` +
      'directory, and join again with "proconsul init -join"',
  );
}

/** Parses one of the JSON files. @throws OperationalError that says how to set the machine up again. */
export function parseOwn<T>(name: string, file: string, form: Validator<T>): T {
  try {
    const value = JSON.parse(file) as T;
    if (form(value) === null) return value;
  } catch {
    // The parser's message would quote a key.
  }
  throw new OperationalError(
    "storage-failed",
    `${name} in the data directory is damaged: set this machine up again with "proconsul init -join"`,
  );
}

/** The settings that init.hcl leaves out. The agent's own files override them. @throws as `readOwn` */
export async function secretSettings(blobs: Blobs): Promise<ConfigSource[]> {
  const sources: ConfigSource[] = [
    { name: FILES.settings, format: "json", text: await readOwn(blobs, FILES.settings) },
  ];
  // Only the bootstrap needs it. As a setting, it would let a deleted token use a server that has not caught up.
  const token = (await blobs.read(FILES.mayBootstrap)) && (await blobs.read(FILES.managementToken));
  if (token === null) return sources;
  const settings = { acl: { tokens: { initial_management: text(token).trim() } } };
  return [...sources, { name: FILES.managementToken, format: "json", text: JSON.stringify(settings) }];
}
