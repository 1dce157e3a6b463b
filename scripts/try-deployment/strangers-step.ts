// Sends requests without a token and with a wrong one. If one gets through, it can change only the trial's own key.
import { NotTried } from "../../src/features/doctor/try/trial.ts";
import { text } from "../../src/util/bytes.ts";
import type { DeploymentStep } from "./step.ts";
import { fetchDirectly } from "./token-safety.ts";

const requestsFor = (key: string): [what: string, method: string, path: string][] => [
  ["a read", "GET", `/v1/kv/${key}`],
  ["a stale read", "GET", `/v1/kv/${key}?stale`],
  ["a blocking query", "GET", `/v1/kv/${key}?index=1&wait=1s`],
  ["a stream", "GET", `/v1/watch/kv/${key}`],
  ["a write", "PUT", `/v1/kv/${key}`],
  ["a deletion", "DELETE", `/v1/kv/${key}`],
  ["a snapshot", "GET", "/v1/snapshot"],
  ["an agent's call", "POST", "/rpc/1/hello"],
];

/** Strangers get 403, and change nothing. */
export const strangers: DeploymentStep = {
  name: "strangers",
  remedy: "Set the secret PROCONSUL_TOKEN. With ACLs, check default_policy, and the anonymous and default tokens.",
  async run(trial, { address }) {
    const key = `${trial.prefix}private`;
    const confirmKey = async (): Promise<void> => {
      const { value } = await trial.expect("a read", (options) => trial.client.kv.get(key, options));
      if (value === null || text(value.Value) !== trial.name) throw new Error("the private key has changed");
    };
    await trial.put("private", trial.name);
    // A cache in front of the Worker would now have something to give away.
    await confirmKey();
    const callers = { "no token": {}, "a wrong token": { "X-Consul-Token": crypto.randomUUID() } };
    const requests = requestsFor(key);
    let unclear: string | null = null;
    for (const [caller, headers] of Object.entries(callers))
      for (const [what, method, path] of requests) {
        const { ok, status } = await trial.write(`the refusal of ${what}`, async ({ signal }) => {
          const response = await fetchDirectly(address + path, { method, headers, signal });
          await response.body?.cancel();
          return response;
        });
        if (ok) throw new Error(`${what} with ${caller} was allowed`);
        if (status !== 403) unclear ??= `${what} with ${caller} got ${status} instead of 403`;
      }
    await confirmKey();
    if (unclear !== null) throw new NotTried(unclear, "Look for a rate limit or a proxy in front of the Worker.");
    return `${requests.length} kinds of request got 403, with no token and with a wrong one`;
  },
};
