// Fills a server with many rows, and reads them back.
import { get } from "node:http";
import { finished } from "node:stream/promises";

interface Server {
  readonly base: string;
}

/** Operations per transaction. */
const BATCH = 64;

/** Returns the body of the reply. @throws Error unless the request succeeds. */
export async function ask(server: Server, method: string, path: string, body?: BodyInit): Promise<ArrayBuffer> {
  const answer = await fetch(server.base + path, { method, body: body ?? null });
  if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
  return answer.arrayBuffer();
}

/** Reads a reply to its end, and keeps only its index. Rejects unless it is whole and has status 200. */
export function download({ base }: Server, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get(base + path, (reply) => {
      if (reply.statusCode !== 200) reject(new Error(`${path}: ${reply.statusCode}`));
      finished(reply.resume()).then(() => resolve(String(reply.headers["x-consul-index"])), reject);
    }).on("error", reject);
  });
}

/** Runs `each` for every number below `count`, eight at a time. */
export async function times(count: number, each: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) await each(next++);
  };
  await Promise.all(Array.from({ length: 8 }, client));
}

/** Runs `count` operations, in as many transactions as they need. */
export function transact(server: Server, count: number, operation: (at: number) => object): Promise<void> {
  return times(Math.ceil(count / BATCH), (batch) => {
    const from = batch * BATCH;
    const operations = Array.from({ length: Math.min(BATCH, count - from) }, (_, at) => operation(from + at));
    return ask(server, "PUT", "/v1/txn", JSON.stringify(operations));
  });
}

/** Writes `count` keys. @param fields of each operation, such as its `Value`. */
export function fill(server: Server, prefix: string, count: number, fields: object): Promise<void> {
  return transact(server, count, (at) => ({ KV: { Verb: "set", Key: `${prefix}/${at}`, ...fields } }));
}
