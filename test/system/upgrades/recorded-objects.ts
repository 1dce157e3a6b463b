// The Durable Object data that version 0.1.0 wrote, and its answers at the time. recorded-data.ts has a
// sample for each release.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import type { SqlValue } from "../../../runtimes/cloudflare/object-state.ts";
import { parseJson } from "../../../src/util/json.ts";
import { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import type { Answer } from "./worker-data.ts";

/** A column; bytes are base64. */
export type RecordedValue = string | number | null | { readonly bytes: string };

/** One object's tables, each with its CREATE statement and rows. */
export type RecordedObject = Readonly<
  Record<string, { readonly sql: string; readonly rows: readonly (readonly RecordedValue[])[] }>
>;

/** The complete recording. */
export interface Recording {
  /** When the answers were given, epoch milliseconds. */
  readonly atMs: number;
  /** By the names of the objects. */
  readonly objects: Readonly<Record<string, RecordedObject>>;
  readonly answers: readonly Answer[];
}

/** Reads the recording. */
export function recordedObjects(): Recording {
  const file = readFileSync(new URL("0.1.0.objects.json.br", import.meta.url));
  return parseJson(brotliDecompressSync(file).toString()) as Recording;
}

/** Creates a storage with an object's recorded data. */
export function storageOf(object: RecordedObject): FakeStorage {
  const storage = new FakeStorage();
  for (const [name, { sql, rows }] of Object.entries(object)) {
    storage.sql.exec(sql);
    for (const row of rows) {
      const values = row.map((value): SqlValue =>
        typeof value === "object" && value !== null ? new Uint8Array(Buffer.from(value.bytes, "base64")) : value,
      );
      storage.sql.exec(`INSERT INTO ${name} VALUES (${values.map(() => "?").join()})`, ...values);
    }
  }
  return storage;
}
