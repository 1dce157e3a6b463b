// `snapshot`: saves, restores and inspects snapshot files.
import type { CommandClient } from "../../client/command-client.ts";
import { unpackSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { stringifyJson } from "../../util/json.ts";
import { isConsulState, type SnapshotMeta } from "../../util/snapshot-tar.ts";
import { accessFlag, forceRestoreFlag } from "../access-flag.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { errorText } from "../error-text.ts";
import { accessText, previewAccess, protectionOf, restoreFile } from "../restore-access.ts";
import { adviseAfterRestore, warnOfReplication } from "../restore-warning.ts";
import {
  openSnapshot,
  receiveSnapshot,
  recordsOf,
  restoreErrorText,
  verifying,
  warnLeftOut,
  urlsIn,
  urlsText,
} from "../snapshot-file.ts";
import { isPlace, localPath, writePlace } from "../snapshot-url.ts";
import { snapshotInspect } from "./snapshot-inspect.ts";

/** What -append-filename can add to a file's name, in the order in which it is added. */
const nameParts = ["version", "dc", "node", "status"];

const save: CliCommand = {
  name: "snapshot save",
  synopsis: "Saves the state of the cluster to a file",
  operands: "[options] FILE",
  help: `Saves a snapshot: nodes, services, keys, sessions, prepared queries and
configuration entries of a datacenter, at one moment. The file is written
only when all of it has arrived and its checksums are right.

    $ proconsul snapshot save backup.snap

FILE may be a URL instead: s3://bucket/path/name, r2://bucket/path/name,
https://host/path/name, or a presigned URL as it is. Keys come from the
environment: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN,
AWS_REGION, AWS_ENDPOINT_URL; CLOUDFLARE_ACCOUNT_ID, R2_ACCESS_KEY_ID,
R2_SECRET_ACCESS_KEY, R2_SESSION_TOKEN. redis://host:6379/0/path/name works too.

With -format=consul, the file is one that "consul snapshot restore" accepts.
Pass a snapshot of that Consul as -base, so that the file suits its version
and keeps its Connect CA and peerings:

    $ proconsul snapshot save -format=consul -base consul.snap back.snap`,
  flags: [
    {
      name: "append-filename",
      type: "string",
      placeholder: "parts",
      usage: "Details to add to the file's name, separated by commas: version, dc, node, status.",
    },
    {
      name: "base",
      type: "string",
      placeholder: "file",
      usage: "With -format=consul: a snapshot of the Consul that will restore the file.",
    },
    {
      name: "format",
      type: "string",
      placeholder: "format",
      usage: '"proconsul" or "consul". The default is proconsul.',
    },
  ],
  http: "datacenter",
  async run(call) {
    const format = call.flags.string("format", "proconsul");
    if (format !== "proconsul" && format !== "consul") throw new UsageError('-format must be "proconsul" or "consul"');
    if (format !== "consul" && call.flags.string("base") !== "") throw new UsageError("-base needs -format=consul");
    const client = await call.client();
    const file = await fileName(call, client, localPath(call.operand("FILE")));
    let meta: SnapshotMeta | null = null;
    const write = async (value: ReadableStream<Uint8Array>): Promise<void> => {
      const checked = value.pipeThrough(
        verifying((found) => {
          meta = found;
        }),
      );
      // A "place" is a URL, such as s3://bucket/name, instead of a local path.
      if (isPlace(file)) await writePlace(call.io, file, checked);
      else await call.io.writeFile(file, checked, 0o600);
    };
    try {
      if (format === "consul")
        await write(new Blob([(await (await call.features.consulSnapshots()).save(call)) as BlobPart]).stream());
      else await receiveSnapshot(call, client, call.reads, write);
    } catch (error) {
      throw new CliError(`Error saving snapshot: ${errorText(error)}`, { cause: error });
    }
    const { Index = 0 } = (meta ?? {}) as Partial<SnapshotMeta>;
    call.print(`Saved and verified snapshot to index ${Index}`);
    return 0;
  },
};

const restore: CliCommand = {
  name: "snapshot restore",
  synopsis: "Restores the state of the cluster from a file",
  operands: "[options] FILE",
  help: `Replaces the cluster's entire state with the snapshot in FILE. Meant for
a new cluster after a disaster. FILE may also be a snapshot of Consul. The
command then lists anything that it could not restore.

    $ proconsul snapshot restore backup.snap

Data that is replicated from another datacenter comes back from there. The
command says which, and what to do. With ACLs, it also says which tokens
become valid and which are revoked. -dry-run shows both beforehand.`,
  flags: [
    accessFlag,
    forceRestoreFlag,
    {
      name: "dry-run",
      type: "bool",
      usage: "Only says what would happen to access, and what replication would undo. Nothing is restored.",
    },
  ],
  http: "any-agent",
  async run(call) {
    const bytes = await openSnapshot(call, call.operand("FILE"));
    const client = await call.client();
    const shared = await warnOfReplication(call, client);
    const protection = await protectionOf(call, client);
    try {
      // The restore itself says what is wrong with a damaged file.
      const urls = await urlsIn(bytes).catch(() => 0);
      if (call.flags.bool("dry-run")) {
        await previewAccess(call, client, protection, bytes);
        if (urls > 0) call.print(urlsText(urls));
        call.print("This was a dry run: nothing was changed.");
        return 0;
      }
      const { LeftOut, Access } = await restoreFile(call, client, protection, bytes);
      warnLeftOut(call, LeftOut);
      // These notes go to standard error, so that standard output is the same as Consul's.
      if (Access !== null) call.warn(accessText(Access));
      if (urls > 0) call.warn(urlsText(urls));
    } catch (error) {
      throw new CliError(`Error restoring snapshot: ${restoreErrorText(error)}`, { cause: error });
    }
    call.print("Restored snapshot");
    await adviseAfterRestore(call, client, shared);
    return 0;
  },
};

const decodeRecords: CliCommand = {
  name: "snapshot decode",
  synopsis: "Prints the records of a snapshot file as JSON",
  operands: "[options] FILE",
  help: `Prints one line of JSON for each record; "-" reads standard input. Values
are base64. A snapshot of Consul is shown as it would be restored here.`,
  async run(call) {
    const bytes = await openSnapshot(call, call.operand("FILE"));
    try {
      const { state } = await unpackSnapshotFile(bytes);
      const consul = isConsulState(state) ? await (await call.features.consulSnapshots()).read(state) : null;
      for (const record of consul?.records ?? recordsOf(state)) call.print(stringifyJson(record));
      warnLeftOut(call, consul?.leftOut ?? []);
    } catch (error) {
      throw new CliError(`Error decoding snapshot: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

/** Applies `-append-filename`: "backup.snap" becomes "backup-1.2.3-dc1.snap". */
async function fileName(call: Invocation, { agent }: CommandClient, file: string): Promise<string> {
  const wanted = call.flags.string("append-filename");
  if (wanted === "") return file;
  const parts = wanted.split(",").map((part) => part.trim());
  const unknown = parts.find((part) => !nameParts.includes(part));
  if (unknown !== undefined) throw new UsageError(`Unknown part "${unknown}" in -append-filename`);
  const { Config, Stats } = (await agent.self()).value;
  const facts: Record<string, string> = {
    version: Config.Version,
    dc: Config.Datacenter,
    node: Config.NodeName,
    status: Stats.raft?.state?.toLowerCase() ?? "client",
  };
  // A URL's query is not part of the name.
  const [, path = file, query = ""] = (isPlace(file) && /^([^?]*)(\?.*)$/s.exec(file)) || [];
  const [, stem = path, extension = ""] = /^(.*?)(\.[^./]*)?$/s.exec(path) ?? [];
  const added = nameParts.filter((part) => parts.includes(part)).map((part) => facts[part]);
  return [stem, ...added].join("-") + extension + query;
}

export const snapshots: readonly CliCommand[] = [save, restore, snapshotInspect, decodeRecords];
