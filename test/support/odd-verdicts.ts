// Runs the checks of `odd-checks.ts` on an agent, Proconsul's or Consul's, through its HTTP API.
import { eventually, pace } from "./eventually.ts";
import { ODD_CHECKS } from "./odd-checks.ts";
import type { OddServers } from "./odd-servers.ts";

/** A check's first result. The status is "refused" if the agent did not take the check. */
export interface Verdict {
  Status: string;
  Output: string;
}

const BATCH = 20;
/**
 * On a busy machine, a short timeout can pass before a healthy server's reply. Such a check may run again this long.
 */
const LATE_MS = 60_000;
const HEALTHY = new Set(ODD_CHECKS.filter(({ verdict }) => verdict === "passing").map(({ name }) => name));

/** Starts the servers, and returns the definitions by name. Checks over IPv6 are left out on a machine without it. */
export async function oddDefinitions(servers: OddServers): Promise<Map<string, object>> {
  const definitions = new Map<string, object>();
  for (const { name, start } of ODD_CHECKS) {
    try {
      definitions.set(name, await start(servers));
    } catch (error) {
      if (!/^(EADDRNOTAVAIL|EAFNOSUPPORT)$/.test((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  }
  return definitions;
}

/** Registers the checks, and removes each when it has a result. @param base the agent's URL */
export async function verdictsOf(base: string, definitions: Map<string, object>): Promise<Map<string, Verdict>> {
  const verdicts = new Map<string, Verdict>();
  const put = async (path: string, body?: object): Promise<string> => {
    const reply = await fetch(`${base}/v1/agent/check/${path}`, { method: "PUT", body: JSON.stringify(body ?? {}) });
    const said = await reply.text();
    return reply.ok ? "" : `${reply.status} ${said}`;
  };
  const unregistered = [...definitions].map(([Name, fields], at) => ({ ID: `odd-${at}`, Name, ...fields }));
  let start = performance.now();
  const unanswered = (): string[] => [...definitions.keys()].filter((name) => !verdicts.has(name));
  const collect = async (): Promise<boolean> => {
    await pace(100);
    // In batches, so that the heavy checks do not run again and again meanwhile.
    for (const definition of unregistered.splice(0, BATCH)) {
      const refusal = await put("register", { Interval: "2s", Timeout: "60s", ...definition });
      if (refusal !== "") verdicts.set(definition.Name, { Status: "refused", Output: refusal });
      start = performance.now();
    }
    const missing = unanswered();
    const reply = await fetch(`${base}/v1/agent/checks`);
    const checks = (await reply.json()) as Record<string, Verdict & { Name: string }>;
    for (const [id, { Name, Status, Output }] of Object.entries(checks)) {
      if (Output === "" || !missing.includes(Name)) continue;
      const isLate = Status === "critical" && HEALTHY.has(Name) && /no answer within|timeout|deadline/i.test(Output);
      if (isLate && performance.now() < start + LATE_MS) continue;
      verdicts.set(Name, { Status, Output });
      await put(`deregister/${id}`);
    }
    return verdicts.size >= definitions.size;
  };
  while (unregistered.length > 0) await collect();
  await eventually(() => `these checks have a result: ${unanswered().join(", ")}`, collect);
  return verdicts;
}
