// Reads and writes snapshot files at a URL instead of a local path: in an object store, Redis or a web server. The
// names here call such a URL a "place". Its last path segment is the snapshot's name.
import type { ClientStorage } from "../client/replica/storage.ts";
import { hidePasswords } from "../util/secrets.ts";
import { concat, equal } from "../util/bytes.ts";
import type { CliIo } from "./io.ts";
import { sizeText, withProgress } from "./progress.ts";

/** True for a URL. The slashes are required, because "a:b" is a valid file name. */
export function isPlace(path: string): boolean {
  return /^[a-z][a-z\d+.-]+:\/\//.test(path);
}

/** Converts a `file:` URL to a path, so that the command itself syncs and atomically replaces the file. */
export function localPath(path: string): string {
  return path.startsWith("file://") ? decodeURIComponent(new URL(path).pathname) : path;
}

/** @throws Error if the snapshot does not exist or the storage cannot be used. */
export async function readPlace(io: CliIo, url: string): Promise<Uint8Array> {
  const { storage, name } = await open(io, url);
  const bytes = await storage.get(name);
  if (!bytes) throw new Error(`${shown(url)}: no such snapshot`);
  return bytes;
}

/** Buffers the snapshot, writes it, and reads it back, since these stores guarantee little. @throws Error */
export async function writePlace(io: CliIo, url: string, content: ReadableStream<Uint8Array>): Promise<void> {
  const { storage, name } = await open(io, url);
  const bytes = await bytesOf(content);
  await withProgress(
    io,
    () => ({ label: `Storing the snapshot of ${sizeText(bytes.length)}` }),
    () => storage.set(name, bytes),
  );
  // A presigned URL allows only one HTTP method, so the snapshot cannot be read back.
  if (isPresigned(url)) return;
  const stored = await withProgress(
    io,
    () => ({ label: "Reading the snapshot back" }),
    () => storage.get(name),
  );
  if (!stored) throw new Error(`${shown(url)}: not found after writing: check that the bucket exists`);
  if (!equal(stored, bytes)) throw new Error(`${shown(url)}: the stored snapshot differs from the one written`);
}

/** Reads a stream to its end. Unlike a `Response`, it passes the stream's own error on. */
export async function bytesOf(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  const reader = stream.getReader();
  for (let read = await reader.read(); !read.done; read = await reader.read()) chunks.push(read.value);
  return concat(chunks);
}

/** Strips the query and hides a password, which may be secrets. */
const shown = (url: string): string => hidePasswords(url).replace(/\?.*/s, "");

/** A runtime may quote the URL in its error. */
function withoutPassword(error: unknown): never {
  if (!(error instanceof Error) || hidePasswords(error.message) === error.message) throw error;
  throw new Error(hidePasswords(error.message));
}

/** Recognises both signature versions of S3 and of compatible stores. */
const isPresigned = (url: string): boolean => /^https?:.*[?&](?:X-[a-z]+-)?Signature=/is.test(url);

/** Splits a URL into folder (with scheme and host), name and query. Extra slashes belong to the name. */
const PARTS = /^([a-z][a-z\d+.-]+:\/\/[^?]*?[^/?])\/(\/*[^/?]+)(\?.*)?$/s;

async function open(io: CliIo, url: string): Promise<{ storage: ClientStorage; name: string }> {
  if (io.storage === undefined) throw new Error(`${shown(url)}: this runtime has no storage by URL`);
  const [, place = "", name = "", query = ""] = PARTS.exec(url) ?? [];
  if (name === "") throw new Error(`${shown(url)}: the URL has no snapshot name`);
  const opened = await io.storage(place + query).catch(withoutPassword);
  const storage: ClientStorage = {
    get: async (key) => Promise.resolve(opened.get(key)).catch(withoutPassword),
    set: async (key, bytes) => Promise.resolve(opened.set(key, bytes)).catch(withoutPassword),
  };
  return { storage, name };
}
