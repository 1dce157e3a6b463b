// The query of a URL's check often has an API key, so its values stay out of the catalog. See "Secrets" in DESIGN.md.
import { utf8 } from "../../util/bytes.ts";
import { idOf, type RecordBody, type Stack } from "./types.ts";

/**
 * Matches the value of each query parameter, because any of them may be an API key, whatever its name. It skips an
 * empty value, and true, false, 0 and 1.
 */
const VALUE = /([?&][^=&]*=)(?!(?:true|false|[01])?(?:&|$))[^&]*/g;
const ROUNDS = 100_000;

/** A `CheckPath` as the catalog has it. */
export const shownCheckPath = (path: string): string => path.replace(VALUE, "$1***");

/** True if the catalog lacks a part of this URL's `CheckPath`, or should. */
export const hasCheckQuery = (body: RecordBody | null): boolean => String(body?.["CheckPath"]).search(VALUE) >= 0;

/** By `idOf`, a slow and salted hash of each `CheckPath` that the catalog cannot show. */
export async function checkQueryHashes({ name, records }: Stack): Promise<Map<string, string>> {
  const hashes = records
    .filter(({ kind, body }) => kind === "url" && hasCheckQuery(body))
    .map(async (record): Promise<[string, string]> => {
      // oxlint-disable-next-line no-restricted-globals -- a hash needs no randomness, and this one is native
      const { subtle } = crypto;
      const path = utf8(String(record.body["CheckPath"]));
      const key = await subtle.importKey("raw", path, "PBKDF2", false, ["deriveBits"]);
      const how = { name: "PBKDF2", hash: "SHA-256", salt: utf8(`${name}\n${idOf(record)}`), iterations: ROUNDS };
      return [idOf(record), new Uint8Array(await subtle.deriveBits(how, key, 128)).toHex()];
    });
  return new Map(await Promise.all(hashes));
}
