// The flags that select an archive, and opening it.
import type { Archive } from "../archive/archive.ts";
import type { FlagSpec } from "../config/flags.ts";
import type { BackupStatus } from "../types/backup.ts";
import { CliError, type Invocation, UsageError } from "./command.ts";
import { errorText } from "./error-text.ts";

/** Every command that calls `openArchive` takes these, besides the connection flags. */
export const archiveFlags: readonly FlagSpec[] = [
  {
    name: "key-file",
    type: "string",
    placeholder: "path",
    usage: "The file with the archive's keys. Also PROCONSUL_BACKUP_KEY_FILE.",
  },
  {
    name: "timeline",
    type: "string",
    placeholder: "id",
    usage: 'The timeline to read, if "backup list" shows several.',
  },
];

/** An archive, and the timeline to read. That is "" if the archive's contents decide. */
export interface OpenArchive {
  readonly archive: Archive;
  readonly timeline: string;
  /** Set if the agent was asked for the URL. */
  readonly status: BackupStatus | null;
}

/**
 * Opens the archive at a URL. Without one, it uses PROCONSUL_BACKUP_URL or asks the agent.
 * @param datacenter is read if there is no `-datacenter`
 * @throws CliError, OperationalError
 */
export async function openArchive(call: Invocation, url: string | undefined, datacenter = "dc1"): Promise<OpenArchive> {
  const { io, flags } = call;
  if (io.archive === undefined) throw new CliError("This runtime cannot read an archive");
  const given = url || io.env.PROCONSUL_BACKUP_URL;
  const status = given ? null : await askAgent(call);
  const name = (flags.string("datacenter") || status?.Datacenter || datacenter).toLowerCase();
  if (!/^[\w-]+$/.test(name)) throw new UsageError(`${JSON.stringify(name)} is not the name of a datacenter`);
  const access = await io.archive(
    status?.To ?? (given as string),
    flags.string("key-file") || (io.env.PROCONSUL_BACKUP_KEY_FILE ?? ""),
  );
  const loaded = await import("../archive/archive.ts");
  return { archive: new loaded.Archive(access, name), timeline: flags.string("timeline"), status };
}

async function askAgent(call: Invocation): Promise<BackupStatus> {
  const { operator } = await call.client();
  return operator.backup().catch((error: unknown) => {
    throw new UsageError(`Missing URL argument, and the agent did not supply it: ${errorText(error)}`);
  });
}
