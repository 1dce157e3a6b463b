// The ACL setup of `--acl`: default deny, and a token with 20 rules that the HTTP rows send.
import { setTimeout as sleep } from "node:timers/promises";

const MANAGEMENT = "b0000000-0000-4000-8000-000000000001";
const SECRET = "b0000000-0000-4000-8000-000000000002";
const ATTEMPTS = 100;

/** The default token loads the data. */
export const ACL_SETTINGS: object = {
  primary_datacenter: "dc1",
  // The twin without ACLs has this port, if it is Consul.
  ports: { grpc_tls: -1 },
  acl: { enabled: true, default_policy: "deny", tokens: { initial_management: MANAGEMENT, default: MANAGEMENT } },
};

/** The line that makes a wrk script send the token. */
export const SEND_TOKEN: string = `wrk.headers["X-Consul-Token"] = "${SECRET}"\n`;

const RULES = [
  ...["bench/", "list/", "txn/"].map((prefix) => `key_prefix "${prefix}" { policy = "write" }`),
  ...["node", "service"].map((kind) => `${kind}_prefix "" { policy = "write" }`),
  ...["key", "node", "service"].flatMap((kind) =>
    [1, 2, 3, 4, 5].map((n) => `${kind}_prefix "team-${n}" { policy = "deny" }`),
  ),
].join("\n");

/** Creates the token, as soon as the agent has set up its ACLs. */
export async function createToken(base: string): Promise<void> {
  const put = async (path: string, body: object): Promise<void> => {
    for (let attempt = 1; ; attempt++) {
      const response = await fetch(base + path, { method: "PUT", body: JSON.stringify(body) });
      const text = await response.text();
      if (response.ok) return;
      if (attempt === ATTEMPTS) throw new Error(`${path}: ${text}`);
      await sleep(100);
    }
  };
  await put("/v1/acl/policy", { Name: "bench", Rules: RULES });
  await put("/v1/acl/token", { SecretID: SECRET, Policies: [{ Name: "bench" }] });
}
