// POST /api/restock runs in only one request at a time, however many copies of the app there are.
import { consul } from "../consul";

/** Without this line, the route runs on Node. */
export const runtime = "edge";

export async function POST(): Promise<Response> {
  const lock = await consul.lock("shop/restock", { tryForMs: 1_000 });
  if (lock === null) return Response.json({ error: "a restock is under way" }, { status: 409 });
  try {
    // The guard makes the write fail unless this request still holds the lock.
    const write = { KV: { Verb: "set", Key: "shop/restocked", Value: new Date().toISOString() } };
    const { ok } = await consul.txn([lock.guard, write]);
    return Response.json({ restocked: ok });
  } finally {
    await lock.release();
  }
}
