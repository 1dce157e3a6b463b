// Opens the archive at a URL on Node, Bun and Deno, for a server or for a command. It is loaded on first use.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { archiveUrlFlaw, type BackupConfig, shownUrl } from "../../../src/config/backup.ts";
import { hidePasswords } from "../../../src/util/secrets.ts";
import { asciiFileText } from "../../../src/config/file-text.ts";
import { parseKeys } from "../../../src/features/backup/archive/key-file.ts";
import type { ArchivePlace } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { ArchiveAccess, ArchiveKey, ObjectStorage } from "../../../src/types/object-storage.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";
import { gzip } from "../../storage/gzip.ts";
import { StorageLink } from "../../storage/storage-link.ts";
import { decodedFolder } from "../../storage/web-store.ts";
import { cipher } from "../cipher.ts";
import { readableError } from "../file-error.ts";
import { fileObjects } from "./file-objects.ts";
import { bucketObjects, webObjects } from "./http-objects.ts";
import { proofBeat, runProof } from "./proof-process.ts";
import { redisObjects } from "./redis-objects.ts";
import { processBucket, processSender } from "./store-access.ts";

type Env = Readonly<Record<string, string | undefined>>;
type Received = (bytes: number) => void;

const HTTP_SILENCE_MS = 50_000;

/** Opens an archive for a command. @throws OperationalError */
export async function archiveAccess(
  url: string,
  keyFile: string,
  env: Env,
  keyLines: readonly string[] = [],
): Promise<ArchiveAccess> {
  const keys = keyLines.length === 0 ? readKeys(keyFile) : parseKeys(keyLines.join("\n"), "the backup key", cipher);
  const random = (length: number): Uint8Array => crypto.getRandomValues(new Uint8Array(length));
  let receivedBytes = 0;
  const beat = proofBeat(env);
  const storage = await openObjects(url, env, (bytes) => {
    receivedBytes += bytes;
    beat();
  });
  return { storage, keys, gzip, random, receivedBytes: () => receivedBytes };
}

/**
 * Opens an archive for a server. @throws OperationalError
 * @param tool the words that start the `proconsul` command. Without them this server cannot verify its backups.
 */
export async function archivePlace(
  { to, keyFile }: BackupConfig,
  datacenter: string,
  tool?: readonly string[],
): Promise<ArchivePlace> {
  const place = { storage: await openObjects(to, process.env), gzip, readKeys: () => readKeys(keyFile) };
  if (tool === undefined) return place;
  return {
    ...place,
    async prove(timeline, signal) {
      const words = [...tool, "backup", "verify", "-unproven", `-datacenter=${datacenter}`, `-timeline=${timeline}`];
      // Every user can read a command line, and the URL may contain a password.
      await runProof(words, { PROCONSUL_BACKUP_URL: to, PROCONSUL_BACKUP_KEY_FILE: keyFile }, signal);
    },
  };
}

function readKeys(path: string): ArchiveKey[] {
  if (path === "") return [];
  let text: string;
  try {
    text = asciiFileText(readFileSync(path));
  } catch (error) {
    throw new OperationalError(
      "invalid-request",
      `cannot read the backup key: ${readableError(path, error, true).message}`,
    );
  }
  return parseKeys(text, path, cipher);
}

/** Every error names the archive, without its secrets. */
async function openObjects(url: string, env: Env, received: Received = () => {}): Promise<ObjectStorage> {
  const failed = (error: unknown): never => {
    // The runtime or the storage may quote the request's URL.
    const reason = hidePasswords(reasonOf(error)).replaceAll(/(?<=\S)\?[^\s=?]+=\S+/g, "");
    throw new OperationalError("storage-failed", `${shownUrl(url)}: ${reason}`);
  };
  const objects = await objectsAt(url, env, received).catch(failed);
  return {
    get: (name, ahead) => objects.get(name, ahead).catch(failed),
    has: (name) => objects.has(name).catch(failed),
    set: (name, bytes) => objects.set(name, bytes).catch(failed),
    create: (name, bytes) => objects.create(name, bytes).catch(failed),
    delete: (names) => objects.delete(names).catch(failed),
    list: async (folder) => (await objects.list?.(folder).catch(failed)) ?? null,
  };
}

async function objectsAt(written: string, env: Env, received: Received): Promise<ObjectStorage> {
  const flaw =
    archiveUrlFlaw(written) ?? (URL.canParse(written) ? null : "is invalid: percent-encode special characters");
  if (flaw !== null) throw new Error(`the URL ${flaw}`);
  const url = new URL(written);
  const { protocol } = url;
  if (protocol === "file:") return fileObjects(fileURLToPath(url), received);
  if (protocol.startsWith("redis")) return redisObjects(url, received);
  const link = new StorageLink(HTTP_SILENCE_MS, received);
  if (protocol.startsWith("http")) return webObjects(url, processSender(env, link));
  return bucketObjects(await processBucket(url, env, link), decodedFolder(url));
}
