// The commands that look at the past: `history`, `history forget`, `diff` and `undo`.
import { accessFlag, forceRestoreFlag } from "../../../cli/access-flag.ts";
import type { CliCommand } from "../../../cli/command.ts";
import { yesFlag } from "../../../cli/confirm.ts";
import { formatFlag } from "../../../cli/format-flag.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { archiveFlags } from "../../backup/commands/archive-flags.ts";

const recurseFlag: FlagSpec = {
  name: "recurse",
  type: "bool",
  usage: "Treat the key as a prefix. A key that ends with a slash is always a prefix.",
};
const momentFlag = (name: string, usage: string): FlagSpec => ({ name, type: "string", placeholder: "moment", usage });
const MOMENTS =
  'A moment is an index (41877), an age (10m, 2d), a local time\n(03:14, "2026-12-24 03:14") or an RFC 3339 time.';
const shared = { http: "datacenter", flagsAnywhere: true } as const;

/** The rows of the command table. */
export const historyCommands: readonly CliCommand[] = [
  {
    ...shared,
    name: "history",
    synopsis: "Shows what changed, when, and who changed it",
    operands: "[options] [kv|health|catalog|config|session] [NAME]",
    help: `Lists changes, newest first. To remove old values, see "history forget".

${MOMENTS}

    $ proconsul history kv config/web/
    $ proconsul history health web -since=1h
    $ proconsul history catalog node-3
    $ proconsul history config service-defaults/web`,
    flags: [
      momentFlag("since", "Only changes after this moment."),
      momentFlag("until", "Only changes up to this moment."),
      {
        name: "limit",
        type: "string",
        placeholder: "rows",
        usage: "Stop after the write that reaches this many rows. The default is 50.",
      },
      formatFlag,
      recurseFlag,
      {
        name: "archive",
        type: "string",
        placeholder: "url",
        usage: "Replay this archive instead of asking an agent. That is slower, but may reach further back.",
      },
      ...archiveFlags,
    ],
    run: async (call) => (await import("./list.ts")).listHistory(call),
  },
  {
    ...shared,
    name: "history forget",
    synopsis: "Removes the old values of a key from the history",
    operands: "[options] kv KEY",
    help: `Forgets the old values of a key or a folder on all servers. The present
value stays, so change or delete it first.

    $ proconsul history forget kv app/password`,
    flags: [recurseFlag, yesFlag],
    run: async (call) => (await import("./forget.ts")).forgetValues(call),
  },
  {
    ...shared,
    name: "diff",
    synopsis: "Compares an earlier point in time with the present",
    operands: "[options] kv|health|catalog|config [NAME]",
    help: `Shows how the present differs from a moment.

${MOMENTS}

    $ proconsul diff -at=10m kv config/web/
    $ proconsul diff -at=03:14 health web`,
    flags: [momentFlag("at", "The moment to compare with. Required."), recurseFlag],
    run: async (call) => (await import("./diff.ts")).showDiff(call),
  },
  {
    ...shared,
    name: "undo",
    synopsis: "Rolls back keys or a configuration entry, or undoes a restore",
    operands: "[options] kv|config|restore [NAME]",
    help: `Shows what it will write, and asks. It writes nothing if the data has
changed in between. It exits with 2 if it skipped some keys of a folder.

${MOMENTS}

    $ proconsul undo kv config/web/db.json
    $ proconsul undo -at=03:14 kv config/web/
    $ proconsul undo config service-defaults/web
    $ proconsul undo restore`,
    flags: [
      momentFlag("at", "The moment to go back to. The default is just before the last change."),
      accessFlag,
      forceRestoreFlag,
      recurseFlag,
      yesFlag,
    ],
    run: async (call) => (await import("./undo.ts")).undoChange(call),
  },
];
