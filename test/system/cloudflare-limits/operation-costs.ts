// What single operations use, on a stage. The object sleeps before each, so its wake-up is included.
import type { Usage } from "./account.ts";
import { TOKEN } from "./stage-constants.ts";
import type { Stage } from "./stage.ts";

type Counts = Pick<Usage, "requests" | "rowsWritten" | "rowsRead">;

/** Enough to include the log's compaction and the history's files in the average. */
const TIMES = 100;
const PAUSE_MS = 12_000;

/** Returns the average use of each kind of operation. */
export async function operationCosts(stage: Stage, _input: null): Promise<Record<string, Counts>> {
  const send = async (method: string, path: string, body?: unknown): Promise<string> => {
    const init = {
      method,
      headers: { "X-Consul-Token": TOKEN },
      body: body === undefined ? null : JSON.stringify(body),
    };
    const reply = await stage.fetch(`https://dc1.test/v1/${path}`, init);
    if (!reply.ok) throw new Error(`${path}: ${await reply.text()}`);
    return reply.text();
  };
  const sessions: string[] = [];
  const operations: Record<string, (at: number) => Promise<unknown>> = {
    "write a key": (at) => send("PUT", `kv/key-${at}`, at),
    "write a new value above 8 KiB": (at) => send("PUT", `kv/large-${at}`, "v".repeat(9000)),
    "read a key": (at) => send("GET", `kv/key-${at}`),
    "delete a key": (at) => send("DELETE", `kv/large-${at}`),
    "create a session": async (at) =>
      (sessions[at] = JSON.parse(await send("PUT", "session/create", { TTL: "24h" })).ID),
    "lock a key": (at) => send("PUT", `kv/key-${at}?acquire=${sessions[at]}`),
    "end a session that holds a lock": (at) => send("PUT", `session/destroy/${sessions[at]}`),
    "register a service with a check": (at) =>
      send("PUT", "agent/service/register", { Name: `service-${at}`, Check: { TTL: "24h", Status: "passing" } }),
    "change a check's status": (at) => send("PUT", `agent/check/fail/service:service-${at}`),
    "deregister a service": (at) => send("PUT", `agent/service/deregister/service-${at}`),
  };
  await send("GET", "status/leader");
  const costs: Record<string, Counts> = {};
  for (const [name, operation] of Object.entries(operations)) {
    stage.account.midnight();
    for (let at = 0; at < TIMES; at++) {
      await operation(at);
      await stage.sleep(PAUSE_MS);
    }
    const { requests, rowsWritten, rowsRead } = stage.account.usage;
    costs[name] = { requests: requests / TIMES, rowsWritten: rowsWritten / TIMES, rowsRead: rowsRead / TIMES };
  }
  return costs;
}
