// The flags that select an archive, and opening it.
import { CliError, type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { withProgress } from "../../../cli/progress.ts";
import { shownUrl } from "../../../config/backup.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import type { BackupStatus } from "../../../types/backup.ts";
import type { Archive } from "../archive/archive-and-encryption.ts";
import type { BackupClaim } from "../archive/chain-runs.ts";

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
  /**
   * What the agent says about its backups. `claim` is the part of it against which a replay checks the archive's end.
   */
  readonly status: BackupStatus | null;
  readonly claim: BackupClaim | undefined;
  /** Why there is no status. */
  readonly unasked: string;
  /** As `ArchiveAccess.receivedBytes`. */
  readonly receivedBytes: (() => number) | undefined;
}

/** Runs work that reads the archive, and shows how much of it has arrived. How much it needs is not known before. */
export function whileReading<T>(
  { io }: Invocation,
  { receivedBytes }: OpenArchive,
  work: () => Promise<T>,
): Promise<T> {
  return withProgress(io, () => ({ label: "Reading the backup", bytes: receivedBytes?.() }), work);
}

/** How long to wait for the agent if a URL is given. The archive can then be read without the agent. */
const ASK_MS = 10_000;

/**
 * Opens the archive at a URL. Without one, it uses PROCONSUL_BACKUP_URL or asks the agent.
 * @param datacenter is read if there is no `-datacenter`
 * @param asks whether to ask the agent how far it has stored, even with a URL. By default, only if one is named.
 * @throws CliError, OperationalError
 */
export async function openArchive(
  call: Invocation,
  url: string | undefined,
  datacenter = "dc1",
  asks: boolean = Boolean(call.flags.string("http-addr") || call.io.env.CONSUL_HTTP_ADDR),
): Promise<OpenArchive> {
  const { io, flags } = call;
  if (io.archive === undefined) throw new CliError("This runtime cannot read an archive");
  const given = url || io.env.PROCONSUL_BACKUP_URL;
  const answer =
    !given || asks
      ? await askAgent(call, given ? ASK_MS : undefined).catch((error: unknown) => {
          if (!given) throw error;
          return errorText(error);
        })
      : null;
  if (!given && typeof answer === "string")
    throw new UsageError(`Missing URL argument, and the agent did not supply it: ${answer}`);
  const status = typeof answer === "string" ? null : answer;
  const unasked =
    typeof answer === "string" ? `the agent did not say (${answer})` : "no agent was named with -http-addr";
  const name = (flags.string("datacenter") || (given ? datacenter : (status as BackupStatus).Datacenter)).toLowerCase();
  if (!/^[\w-]+$/.test(name)) throw new UsageError(`${JSON.stringify(name)} is not the name of a datacenter`);
  const access = await io.archive(
    given || (status as BackupStatus).To,
    flags.string("key-file") || (io.env.PROCONSUL_BACKUP_KEY_FILE ?? ""),
  );
  const loaded = await import("../archive/archive-and-encryption.ts");
  const opened = {
    archive: new loaded.Archive(access, name),
    timeline: flags.string("timeline"),
    receivedBytes: access.receivedBytes,
  };
  // The agent's own backups say nothing about those of the named datacenter.
  if (status !== null && status.Datacenter !== name && flags.string("datacenter") !== "")
    return { ...opened, status: null, claim: undefined, unasked: `the agent is in ${status.Datacenter}` };
  const claim = status?.Datacenter === name ? claimOf(status, given || status.To, io.wall()) : undefined;
  return { ...opened, status, claim, unasked };
}

function claimOf({ Timeline, StoredIndex, LagMs, To }: BackupStatus, url: string, nowMs: number): BackupClaim {
  const unsentMs = LagMs === 0 ? undefined : nowMs - (LagMs ?? Infinity);
  return { timeline: Timeline, storedIndex: StoredIndex, isHere: To === shownUrl(url), unsentMs };
}

/** Returns the status, or why there is none. */
async function askAgent(call: Invocation, limitMs: number | undefined): Promise<BackupStatus | string> {
  const options = limitMs === undefined ? {} : { signal: AbortSignal.timeout(limitMs) };
  let client = await call.client();
  try {
    if (call.flags.string("datacenter") !== "")
      ({ client } = await (await import("./asked-datacenter.ts")).askedDatacenter(call, options));
    return await client.operator.backup(options);
  } catch (error) {
    return errorText(error);
  }
}
