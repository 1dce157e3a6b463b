// A datacenter object's backup archive, in the R2 bucket that is bound as BACKUP. It is loaded on first use.
// https://developers.cloudflare.com/r2/api/workers/workers-api-reference/
import type { BackupConfig } from "../../../src/config/backup.ts";
import { parseKeys } from "../../../src/features/backup/archive/key-file.ts";
import type { ArchivePlace } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { webCipher } from "../../browser/cipher.ts";
import { gzip } from "../../storage/gzip.ts";
import type { CheckTurns } from "../checker/check-turns.ts";
import type { Environment } from "../worker-variables.ts";

const invalid = (flaw: string): OperationalError => new OperationalError("invalid-request", `CONFIG: ${flaw}`);

/**
 * Opens the archive in the bound bucket. Only the path of `backup.to` is used here. The bucket's name in that URL is
 * for commands on other machines, which have no binding.
 * @param checks the queue of health checks. An object may have only six connections at once, so each call to the bucket
 * goes through this queue, ahead of the checks.
 * @throws OperationalError
 */
export function bucketArchive(
  { BACKUP: bucket, PROCONSUL_BACKUP_KEY: keys }: Environment,
  { to, keyFile }: BackupConfig,
  checks: Pick<CheckTurns, "ahead">,
): ArchivePlace {
  if (!to.startsWith("r2://")) throw invalid("backup.to must be r2://bucket/path here");
  if (keyFile !== "") throw invalid("a Worker has no backup.key_file: set the secret PROCONSUL_BACKUP_KEY instead");
  if (bucket === undefined)
    throw invalid("backup.to is set, but Wrangler's configuration binds no R2 bucket as BACKUP");
  const prefix = `${decodeURIComponent(new URL(to).pathname).replace(/\/+$/, "")}/`.slice(1);
  return {
    gzip,
    readKeys: () => (keys === undefined ? [] : parseKeys(keys, "PROCONSUL_BACKUP_KEY", webCipher)),
    storage: {
      async get(name) {
        const object = await checks.ahead(() => bucket.get(prefix + name));
        return object && new Uint8Array(await object.arrayBuffer());
      },
      has: async (name) => (await checks.ahead(() => bucket.head(prefix + name))) !== null,
      set: async (name, bytes) => void (await checks.ahead(() => bucket.put(prefix + name, bytes))),
      create: async (name, bytes) =>
        (await checks.ahead(() =>
          bucket.put(prefix + name, bytes, { onlyIf: new Headers({ "if-none-match": "*" }) }),
        )) !== null,
      delete: (names) => checks.ahead(() => bucket.delete(names.map((name) => prefix + name))),
      async list(folder) {
        const names: string[] = [];
        for (let from = {}; ;) {
          const page = await checks.ahead(async () =>
            bucket.list?.({ prefix: prefix + folder, delimiter: "/", ...from }),
          );
          if (page === undefined) return null;
          names.push(...page.objects.map(({ key }) => key), ...page.delimitedPrefixes);
          if (!page.truncated) return names.map((name) => name.slice(prefix.length + folder.length));
          from = { cursor: page.cursor };
        }
      },
    },
  };
}
