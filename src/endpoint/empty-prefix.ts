// As in Consul, the list of a prefix without keys has the index of all keys. Spring Cloud Consul relies on that. It
// polls its prefixes in turn, and never updates the index of an empty one, which therefore must not block.
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { kvPrefixTopic } from "../state/topic.ts";

/** Gives the list of a prefix the index that its clients expect. */
export function listed<T>(state: StateStore, prefix: string, read: StoreRead<readonly T[]>): StoreRead<readonly T[]> {
  if (read.value.length > 0) return read;
  const folder = prefix.slice(0, prefix.slice(0, -1).lastIndexOf("/") + 1);
  const beside = { all: kvPrefixTopic(""), near: folder === "" ? null : kvPrefixTopic(folder) };
  return { ...read, index: Math.max(read.index, state.kvLatest()), beside };
}
