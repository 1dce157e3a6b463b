// A real agent for the adapters' tests. Its clock starts at the real time, and only `advance` moves it.
import { createClient } from "../../../src/client/client.ts";
import { startTestAgent } from "../../support/agent.ts";

const ROOT = "root";
const ACL = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };

export async function datacenter({ hasAcls = false } = {}) {
  // The leader sweeps at whole seconds, so a deadline comes half a second before its sweep.
  const startMs = Math.floor(Date.now() / 1000) * 1000 + 500;
  const agent = await startTestAgent({ startMs, settings: hasAcls ? { acl: ACL } : {} });
  const requests: Request[] = [];
  const send = (url: string, init: RequestInit) => agent.running.fetch(new Request(url, init));
  const admin = createClient({ fetch: send, token: hasAcls ? ROOT : undefined });
  return {
    admin,
    /** What `fetch` has sent. */
    requests,
    async fetch(url: string, given: RequestInit) {
      // The body may be a stream. A clone would keep the agent from cancelling one that is too large.
      const init = { ...given, body: given.body && (await new Response(given.body).arrayBuffer()) };
      requests.push(new Request(url, init));
      return send(url, init);
    },
    advance: agent.advance,
    allKeys: async () => (await admin.kv.keys("")).value,
    /** Null for a lasting key. */
    async leftMs(key: string) {
      const { ExpiresAt } = (await admin.kv.get(key)).value!;
      return ExpiresAt === undefined ? null : Date.parse(ExpiresAt) - agent.platform.wall();
    },
    async tokenWith(Rules: string) {
      const { ID } = await admin.acl.policy.create({ Name: crypto.randomUUID(), Rules });
      return (await admin.acl.token.create({ Policies: [{ ID }] })).SecretID;
    },
    [Symbol.asyncDispose]: () => agent.stop(),
  };
}

/** Ways in which no agent answers, each with the status of its error. */
export const OUTAGES: [status: number, fetch: () => Promise<Response>][] = [
  [0, () => Promise.reject(new TypeError("fetch failed"))],
  [500, async () => new Response("No cluster leader", { status: 500 })],
  [404, async () => new Response("<html>Not Found</html>", { status: 404 })],
];

export const TEN_YEARS = 3653 * 86_400;
