// Implements `watch` for the unstorage driver. The client delivers the whole folder of keys after each change, but
// unstorage wants one event for each item. So each state of the folder is compared with the one before.
import type { Client } from "../../src/client/app-client.ts";
import { bytes } from "../../src/client/kv/codec.ts";
import { isOutage, report as warn } from "../../src/client/outage.ts";
import type { ChangesOptions } from "../../src/client/replica/feed.ts";
import { nameOf } from "./item-names.ts";

/** Gets each changed name. Changes that follow each other closely may arrive as one. */
export type ItemListener = (event: "update" | "remove", name: string) => unknown;

type Values = ReadonlyMap<string, Uint8Array>;

/**
 * Reports every change from when it resolves until the signal aborts, also those during an outage.
 * If the folder cannot be read now, each item counts as changed once it can.
 * @throws if the agent refuses the read. The watch goes on even then, but keeps no process alive.
 */
export async function watchItems(
  client: Client,
  folder: string,
  listener: ItemListener,
  signal: AbortSignal,
): Promise<void> {
  const replica = client.kv.followTree(folder, bytes, { background: true, consistency: "default" });
  const first = await replica.ready({ signal }).catch((error: unknown) => ({ value: new Map(), error }));
  const isRefused = !!first.error && (signal.aborted || !isOutage(first.error));
  let known: Values = first.value;
  const report = (event: "update" | "remove", path: string): void => {
    const name = nameOf(path);
    try {
      if (name !== null && !signal.aborted) listener(event, name);
    } catch (error) {
      // No caller could catch this, and the watch must go on.
      console.error(error);
    }
  };
  const follow = async (): Promise<void> => {
    for await (const { value } of replica.changes({ signal, isPassive: isRefused } as ChangesOptions)) {
      for (const path of known.keys()) if (!value.has(path)) report("remove", path);
      for (const [path, now] of value) if (!isSame(known.get(path), now)) report("update", path);
      known = value;
    }
  };
  void follow().finally(() => replica.close());
  if (isRefused) throw first.error;
  if (first.error) warn(undefined, `the watch of ${folder}`, first.error, true);
}

const isSame = (old: Uint8Array | undefined, now: Uint8Array): boolean =>
  old === now || (old?.length === now.length && old.every((byte, at) => byte === now[at]));
