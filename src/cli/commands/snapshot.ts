// `snapshot`: saves, restores and inspects snapshot files.
import type { SnapshotRecord } from "../../state/snapshot.ts";
import { stringifyJson } from "../../util/json.ts";
import type { SnapshotMeta } from "../../util/snapshot-archive.ts";
import type { Client } from "../../client/client.ts";
import type { Command, Invocation } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { errorText } from "../error-text.ts";
import { readSnapshot, verifying } from "../snapshot-file.ts";
import { isPlace, localPath, readPlace, writePlace } from "../snapshot-place.ts";
import { snapshotInspect } from "./snapshot-inspect.ts";

const nameParts = ["version", "dc", "node", "status"];

const save: Command = {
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
R2_SECRET_ACCESS_KEY, R2_SESSION_TOKEN. redis://host:6379/0/path/name needs
the packages "unstorage" and "ioredis".`,
  flags: [
    {
      name: "append-filename",
      type: "string",
      placeholder: "parts",
      usage: "Details to add to the file's name, separated by commas: version, dc, node, status.",
    },
  ],
  http: true,
  async run(call) {
    const client = await call.client();
    const file = await fileName(call, client, localPath(call.operand("FILE")));
    let meta: SnapshotMeta | null = null;
    try {
      const { value } = await client.snapshot.save(call.reads);
      const checked = value.pipeThrough(
        verifying((found) => {
          meta = found;
        }),
      );
      if (isPlace(file)) await writePlace(call.io, file, checked);
      else await call.io.writeFile(file, checked, 0o600);
    } catch (error) {
      throw new CliError(`Error saving snapshot: ${errorText(error)}`, { cause: error });
    }
    const { Index = 0 } = (meta ?? {}) as Partial<SnapshotMeta>;
    call.print(`Saved and verified snapshot to index ${Index}`);
    return 0;
  },
};

const restore: Command = {
  name: "snapshot restore",
  synopsis: "Restores the state of the cluster from a file",
  operands: "[options] FILE",
  help: `Replaces the cluster's entire state with the snapshot in FILE. Meant for
a new cluster after a disaster.

    $ proconsul snapshot restore backup.snap`,
  http: true,
  async run(call) {
    const bytes = await openFile(call, localPath(call.operand("FILE")));
    const { snapshot } = await call.client();
    try {
      await snapshot.restore(bytes);
    } catch (error) {
      throw new CliError(`Error restoring snapshot: ${errorText(error)}`, { cause: error });
    }
    call.print("Restored snapshot");
    return 0;
  },
};

const decodeRecords: Command = {
  name: "snapshot decode",
  synopsis: "Prints the records of a snapshot file as JSON",
  operands: "[options] FILE",
  help: `Prints one line of JSON for each record of a file that this program wrote;
"-" reads standard input. Values are base64.`,
  async run(call) {
    const bytes = await openFile(call, localPath(call.operand("FILE")));
    const show = (record: SnapshotRecord): void => call.print(stringifyJson(record));
    const { readable } = await readSnapshot(bytes, show).catch((error: unknown) => {
      throw new CliError(`Error decoding snapshot: ${errorText(error)}`, { cause: error });
    });
    if (!readable) throw new CliError("Error decoding snapshot: another program wrote its records");
    return 0;
  },
};

async function openFile(call: Invocation, path: string): Promise<Uint8Array> {
  if (path === "-") return call.io.stdin();
  try {
    return isPlace(path) ? await readPlace(call.io, path) : await call.io.readFile(path);
  } catch (error) {
    throw new CliError(`Error opening snapshot file: ${(error as Error).message}`, { cause: error });
  }
}

/** Applies `-append-filename`: "backup.snap" becomes "backup-1.2.3-dc1.snap". */
async function fileName(call: Invocation, { agent }: Client, file: string): Promise<string> {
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

export const snapshots: readonly Command[] = [save, restore, snapshotInspect, decodeRecords];
