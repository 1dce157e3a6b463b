// Fills a server with many keys.
import type { ServerProcess } from "../../test/e2e/group.ts";

/** Operations per transaction. */
const BATCH = 64;
const CLIENTS = 8;

/** Returns the body of the reply. @throws Error unless the request succeeds. */
export async function ask(server: ServerProcess, method: string, path: string, body?: BodyInit): Promise<ArrayBuffer> {
  const answer = await fetch(server.base + path, { method, body: body ?? null });
  if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
  return answer.arrayBuffer();
}

/** Writes `count` keys in transactions. @param fields of each operation, such as its `Value`. */
export async function fill(server: ServerProcess, prefix: string, count: number, fields: object): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) {
      const from = next;
      next += BATCH;
      const operations = Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => ({
        KV: { Verb: "set", Key: `${prefix}/${from + i}`, ...fields },
      }));
      await ask(server, "PUT", "/v1/txn", JSON.stringify(operations));
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
}
