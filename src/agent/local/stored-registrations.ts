// The persisted services and checks of an agent that has not loaded them. They can be measured and removed one at a
// time, so that an operator can shrink them until they fit in memory again.
import type { Blobs } from "../../platform.ts";
import { text } from "../../util/bytes.ts";
import { checkBytes, type LocalSize, serviceBytes } from "./local-size.ts";
import type { PersistedCheck, PersistedService } from "./persisted-record.ts";
import { blobName } from "./persistence.ts";
import { blobsIn } from "./read-folder.ts";

/** The most memory of a check's output under the default limit: 4096 characters of two bytes each. */
const OUTPUT_BYTES_MAX = 8192;

/** Reads a blob's first line. Loading verifies the rest, and skips a damaged blob as this does. */
function parsed<T>(bytes: Uint8Array | null, field: keyof T): T | null {
  try {
    const record = JSON.parse(text(bytes!.subarray(0, bytes!.indexOf(0x0a)))) as T;
    return record[field] ? record : null;
  } catch {
    return null;
  }
}

/** What the blobs hold. It stays right only as long as nothing else writes them. */
export class StoredRegistrations {
  readonly #blobs: Blobs;
  readonly #size = { bytes: 0, services: 0, checks: 0, ttls: 0 };
  /** The average size of a check's output, which the blobs lack. */
  #outputBytes = 0;
  /** Check ids by service id. */
  readonly #checksOf = new Map<string, string[]>();

  private constructor(blobs: Blobs) {
    this.#blobs = blobs;
  }

  /** Reads every blob, and keeps none. @param known the size when they were last loaded, which includes outputs. */
  static async scan(blobs: Blobs, known: LocalSize | null): Promise<StoredRegistrations> {
    const stored = new StoredRegistrations(blobs);
    for await (const [, bytes] of blobsIn(blobs, "services/")) stored.#countService(parsed(bytes, "Service"), 1);
    for await (const [, bytes] of blobsIn(blobs, "checks/")) {
      const record = parsed<PersistedCheck>(bytes, "Check");
      if (record === null) continue;
      stored.#countCheck(record, 1);
      const { ServiceID, CheckID } = record.Check;
      if (stored.#checksOf.get(ServiceID)?.push(CheckID) === undefined) stored.#checksOf.set(ServiceID, [CheckID]);
    }
    const { bytes, checks } = stored.#size;
    if (checks > 0 && known !== null && known.checks >= checks)
      stored.#outputBytes = Math.min(OUTPUT_BYTES_MAX, Math.max(0, Math.ceil((known.bytes - bytes) / checks)));
    return stored;
  }

  get size(): LocalSize {
    const { bytes, checks } = this.#size;
    return { ...this.#size, bytes: bytes + checks * this.#outputBytes };
  }

  async service(id: string): Promise<PersistedService | null> {
    return parsed<PersistedService>(await this.#blobs.read(blobName("services/", id)), "Service");
  }

  async check(id: string): Promise<PersistedCheck | null> {
    return parsed<PersistedCheck>(await this.#blobs.read(blobName("checks/", id)), "Check");
  }

  /** Removes a service with its checks. */
  async removeService(id: string): Promise<void> {
    for (const checkId of this.#checksOf.get(id) ?? []) await this.removeCheck(checkId);
    this.#checksOf.delete(id);
    this.#countService(await this.service(id), -1);
    await this.#blobs.delete(blobName("services/", id));
  }

  async removeCheck(id: string): Promise<void> {
    this.#countCheck(await this.check(id), -1);
    for (const folder of ["checks/", "checks/state/"]) await this.#blobs.delete(blobName(folder, id));
  }

  #countService(record: PersistedService | null, by: number): void {
    if (record === null) return;
    this.#size.services += by;
    this.#size.bytes += by * serviceBytes(record.Service);
  }

  #countCheck(record: PersistedCheck | null, by: number): void {
    if (record === null) return;
    const { Check, Spec } = record;
    this.#size.checks += by;
    if (Spec?.kind === "ttl") this.#size.ttls += by;
    this.#size.bytes += by * checkBytes(Check.Name, Check.Notes, Spec);
  }
}
