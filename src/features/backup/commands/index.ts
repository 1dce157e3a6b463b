// `backup`: the commands that read the archive of continuous backups. Their code is loaded when they run.
import { accessFlag, forceRestoreFlag } from "../../../cli/access-flag.ts";
import type { CliCommand } from "../../../cli/command.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { archiveFlags } from "./archive-flags.ts";

const at: FlagSpec = {
  name: "at",
  type: "string",
  placeholder: "moment",
  usage: 'An index, an age such as 10m, or a time such as "2026-12-24 03:13".',
};

const WHERE = `URL is the servers' backup.to. Without it, the command uses
PROCONSUL_BACKUP_URL or asks the agent.`;

const shared = { operands: "[options] [URL]", http: "datacenter" } as const;

/** The group and its commands. */
export const backupCommands: readonly CliCommand[] = [
  { name: "backup", synopsis: "Lists, verifies and restores continuous backups" },
  {
    ...shared,
    name: "backup list",
    synopsis: "Lists the periods that can be restored",
    help: `Prints one line for each snapshot and the log after it. It needs no key.

    $ proconsul backup list s3://acme-backup/consul

${WHERE}`,
    flags: archiveFlags,
    run: async (call) => (await import("./list.ts")).listBackups(call),
  },
  {
    ...shared,
    name: "backup verify",
    synopsis: "Restores backups in memory and compares the state hash",
    help: `Replays every object of the archive, and records which snapshots are proven.
With -at, it restores only that moment and writes nothing. Exits with 1 if
anything is damaged.

    $ proconsul backup verify -key-file backup.key s3://acme-backup/consul

${WHERE}`,
    flags: [
      ...archiveFlags,
      at,
      {
        name: "unproven",
        type: "bool",
        usage: "Checks only new snapshots and the log before them, as the servers do.",
      },
    ],
    run: async (call) => (await import("./verify.ts")).verifyBackups(call),
  },
  {
    ...shared,
    name: "backup restore",
    http: "any-agent",
    synopsis: "Restores the datacenter from a backup (point-in-time restore)",
    help: `Restores the newest state in the archive, or the one at a moment. It waits
for a leader, says what would change, and asks before it restores.

    $ proconsul backup restore -at="2026-12-24 03:13" s3://acme-backup/consul

-datacenter says whose backup to read. If that datacenter is linked to the
agent's, it is the one that is replaced, which needs -into. Otherwise the agent's
own is, and -yes then needs -into.

${WHERE}`,
    flags: [
      ...archiveFlags,
      at,
      accessFlag,
      forceRestoreFlag,
      {
        name: "into",
        type: "string",
        placeholder: "datacenter",
        usage: "Restores only if this is the datacenter to be replaced.",
      },
      { name: "show", type: "bool", usage: "Lists what the restore changes, by name." },
      { name: "yes", type: "bool", usage: "Restores without asking." },
    ],
    run: async (call) => (await import("./restore.ts")).restoreBackup(call),
  },
  {
    ...shared,
    name: "backup open",
    synopsis: "Serves a backup read-only on this machine",
    help: `Serves the newest state in the archive, or the one at a moment, through the
API and the web UI on 127.0.0.1. Nothing in it changes or expires. It prints a
link for one browser, and a token for commands.

    $ proconsul backup open -at=2h s3://acme-backup/consul

${WHERE}`,
    flags: [
      ...archiveFlags,
      at,
      { name: "http-port", type: "int", placeholder: "port", usage: "The port for HTTP. The default is 8700." },
      {
        name: "dns-port",
        type: "int",
        placeholder: "port",
        usage: "Also answer DNS on this port, to every local user.",
      },
    ],
    run: async (call) => (await import("./open.ts")).openBackup(call),
  },
];
