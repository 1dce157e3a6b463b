// The history of a datacenter (docs/history.md). To read an earlier state, pass `at` to any read.
import type { AccessMode } from "../../types/restore-access.ts";
import type { History, JournalKind } from "../../types/journal.ts";
import type { Uint64 } from "../../types/records.ts";
import { serializable } from "../json.ts";
import { checkedPrefix, doomedPrefix } from "../kv/prefix.ts";
import { type Read, type ReadOptions, type RequestOptions, segment, segments, type Transport } from "../transport.ts";

/** Selects rows. A point in time is an index, an RFC 3339 time or an age such as "10m". */
export interface HistoryOptions extends RequestOptions, Pick<ReadOptions, "consistency"> {
  /** Only rows after this point in time. */
  since?: string | number;
  /** Only rows up to this point in time. Pass a page's `Next` to get the following page. */
  until?: string | number;
  /** A page ends with the write that reaches this many rows. The default is 100. */
  limit?: number;
  kinds?: readonly JournalKind[];
}

/** With `recurse`, the key is a prefix. */
type Recursive<T> = T & { recurse?: boolean };

/** Lists changes, newest first, and undoes them. A time before the journal's start fails with status 410. */
export interface HistoryArea {
  all(options?: HistoryOptions): Promise<Read<History>>;
  kv(key: string, options?: Recursive<HistoryOptions>): Promise<Read<History>>;
  /** A service's instances, their checks and the checks of their nodes. */
  service(name: string, options?: HistoryOptions): Promise<Read<History>>;
  /** A node, its services and its checks. */
  node(name: string, options?: HistoryOptions): Promise<Read<History>>;
  /** An empty name selects all entries of the kind. */
  config(kind: string, name: string, options?: HistoryOptions): Promise<Read<History>>;
  session(id: string, options?: HistoryOptions): Promise<Read<History>>;
  /**
   * Rolls keys back to the point in time `to`. `cas` is the `index` of a read of the same key or prefix. Returns
   * false, and writes nothing, if they have changed since that read. Skips keys that another session has locked
   * since `to`, and keys of a folder whose old values the journal lacks.
   */
  undo(key: string, options: Recursive<RequestOptions> & { to: string | number; cas: Uint64 }): Promise<boolean>;
  /** Undoes the restore at an index. Returns false if a key or a configuration entry has changed after `cas`. */
  undoRestore(
    index: number,
    options: RequestOptions & { cas: Uint64; access?: AccessMode | undefined; force?: boolean | undefined },
  ): Promise<boolean>;
  /** Erases the old values of keys. This cannot be undone. */
  forget(key: string, options?: Recursive<RequestOptions>): Promise<void>;
}

/** Creates the history methods. */
export function historyArea(transport: Transport): HistoryArea {
  const read = (
    path: string,
    { since, until, limit, kinds, recurse, ...options }: Recursive<HistoryOptions> = {},
  ): Promise<Read<History>> =>
    transport
      .read<History>(`history${path}`, options, { since, until, limit, recurse, kind: kinds })
      .then((answer) => ({ ...answer, value: serializable(answer.value) }));
  return {
    all: (options) => read("", options),
    kv: async (key, options) => read(`/kv/${segments(options?.recurse ? checkedPrefix(key) : key)}`, options),
    service: (name, options) => read(`/health/service/${segment(name)}`, options),
    node: (name, options) => read(`/catalog/node/${segment(name)}`, options),
    config: (kind, name, options) => read(`/config/${segment(kind)}${name && `/${segment(name)}`}`, options),
    session: (id, options) => read(`/session/${segment(id)}`, options),
    undo: async (key, { recurse, to, cas, ...options }) =>
      transport.write("PUT", `history/undo/kv/${segments(recurse ? doomedPrefix(key) : key)}`, options, {
        recurse,
        to,
        cas,
      }),
    undoRestore: (of, { cas, access, force, ...options }) =>
      transport.write("PUT", "history/undo/restore", options, { of, cas, access, force }),
    async forget(key, { recurse, ...options } = {}) {
      await transport.write("DELETE", `history/kv/${segments(recurse ? doomedPrefix(key) : key)}`, options, {
        recurse,
      });
    },
  };
}
