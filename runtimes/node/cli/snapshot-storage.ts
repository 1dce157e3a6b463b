// The storage behind `snapshot save <URL>`. It avoids optional packages, which the single executable cannot load.
import type { ClientStorage } from "../../../src/client/replica/storage.ts";
import { shownUrl } from "../../../src/config/backup.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { withEscaped } from "../../storage/escaped-names.ts";
import { StorageLink } from "../../storage/storage-link.ts";
import { openStorage } from "../../storage/unstorage.ts";
import { bucketStore, webStore } from "../../storage/web-store.ts";
import { redisObjects } from "../backup/redis-objects.ts";
import { processBucket, processSender } from "../backup/store-access.ts";

const PREFIX = "base64:";
/** A simple web server may answer nothing else while it takes a whole snapshot. */
const SILENCE_MS = 300_000;

/** Opens the storage at a URL. In Redis, keys and values have the format that 0.1.0 wrote through unstorage. */
export async function snapshotStorage(url: string, env: NodeJS.ProcessEnv = process.env): Promise<ClientStorage> {
  if (url.startsWith("memory:")) throw new Error("a snapshot in memory would be lost: use a file or another URL");
  const link = new StorageLink(SILENCE_MS);
  if (/^https?:/.test(url)) return webStore(url, processSender(env, link));
  if (/^(?:s3|r2):/.test(url)) return bucketStore(url, await processBucket(new URL(url), env, link));
  if (!/^rediss?:/.test(url)) return openStorage(url, env);
  const redis = redisObjects(new URL(url));
  const failed = (error: unknown): never => {
    throw new Error(`${shownUrl(url)}: ${reasonOf(error)}`, { cause: error });
  };
  const keyOf = (name: string): string =>
    name
      .split(/[/\\:]/)
      .filter(Boolean)
      .join(":");
  return withEscaped({
    set: (name, bytes) => redis.set(keyOf(name), Buffer.from(PREFIX + bytes.toBase64())).catch(failed),
    async get(name) {
      const bytes = await redis.get(keyOf(name)).catch(failed);
      const text = Buffer.from(bytes ?? []).toString("latin1");
      return text.startsWith(PREFIX) ? Buffer.from(text.slice(PREFIX.length), "base64") : bytes;
    },
  });
}
