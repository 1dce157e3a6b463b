// Snapshots of all replicated state, as streams: https://developer.hashicorp.com/consul/api-docs/snapshot
import type { LeftOut } from "../../types/left-out.ts";
import type { AccessMode, Restored } from "../../types/restore-access.ts";
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { readMeta } from "../transport.ts";

export interface SnapshotArea {
  /** Streams the archive, a gzipped tar file. The caller must verify its SHA256SUMS. */
  save(options?: ReadOptions): Promise<Read<ReadableStream<Uint8Array>>>;
  /** Replaces the cluster's whole state. For a snapshot of Consul, returns what could not be restored. */
  restore(archive: Uint8Array | ReadableStream<Uint8Array>, options?: RequestOptions): Promise<LeftOut[]>;
  /** Like `restore`, but chooses and reports what happens to tokens. `Access` is null where none is in force. */
  restoreWith(
    archive: Uint8Array | ReadableStream<Uint8Array>,
    options?: RequestOptions & {
      access?: AccessMode | undefined;
      dryRun?: boolean | undefined;
      /** Restores even if the leader seems to lack the memory. */
      force?: boolean | undefined;
    },
  ): Promise<Restored>;
}

export function snapshotArea(transport: Transport): Required<SnapshotArea> {
  return {
    async save(options) {
      const response = await transport.send({ method: "GET", path: "snapshot", options });
      return { value: response.body ?? new ReadableStream(), ...readMeta(response.headers) };
    },
    async restore(archive, options) {
      const { text } = await transport.ask({ method: "PUT", path: "snapshot", options, body: archive });
      return text.startsWith("{") ? ((JSON.parse(text) as { LeftOut?: LeftOut[] }).LeftOut ?? []) : [];
    },
    async restoreWith(archive, { access, dryRun, force, ...options } = {}) {
      const query = { access, "dry-run": dryRun, force };
      const { text } = await transport.ask({ method: "PUT", path: "snapshot/restore", query, options, body: archive });
      return JSON.parse(text) as Restored;
    },
  };
}
