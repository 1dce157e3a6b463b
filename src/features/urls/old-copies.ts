// An agent drops its own copy of a URL once the datacenter has the same one, as after the rise to format version 6.
import type { Agent } from "../../agent/agent.ts";
import type { LocalService } from "../../agent/local/local-state.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { isSameUrl } from "../../state/commands/url.ts";
import { urlLookup } from "./endpoints.ts";
import { isOfThisMachine, returning } from "./register.ts";
import { isReplacing } from "./replacements.ts";
import { note } from "./seen-urls.ts";

/** Compares the agent's URLs with the datacenter's. It asks nothing if the agent has none. */
export async function dropOldCopies(agent: Agent): Promise<void> {
  const { local, route, tokens, log } = agent;
  const { state } = local;
  const isUrl = (record: LocalService): boolean => {
    const { service, source } = record;
    if (source !== "remote" || service.Meta?.["scheme"] === undefined || isReplacing(agent, service.ID)) return false;
    const checks = state.checksOf(service.ID);
    const isPlain = checks.length > 0 && checks.every(({ spec }) => spec !== null && !isOfThisMachine(agent, spec));
    return isPlain && state.services.get(service.ID) === record && returning.get(agent)?.has(service.ID) !== true;
  };
  const copies = new Map([...state.services].filter(([, record]) => isUrl(record)));
  // It tries several tokens, because any of them may have been deleted since, or may not see the service.
  for (const token of new Set([tokens.agent, ...Array.from(copies.values(), (each) => each.token || tokens.default)])) {
    const ids = [...copies].flatMap(([id, each]) =>
      token === tokens.agent || token === (each.token || tokens.default) ? [id] : [],
    );
    if (ids.length === 0) continue;
    const ask = async () => route.query(newRequest(urlLookup, { ids, mustSee: false }, askedBy(token)));
    const answer = await ask().catch(() => null);
    for (const { service, checks } of answer?.shared.read.value ?? []) {
      const copy = copies.get(service.ID);
      copies.delete(service.ID);
      if (copy === undefined || !isUrl(copy) || !isSameUrl(copy.service, service)) continue;
      // The servers may not reach what this agent does.
      const isOnlyWay =
        checks.some(({ Status }) => Status === "critical") &&
        state.checksOf(service.ID).every(({ check }) => check.Status !== "critical");
      if (isOnlyWay) continue;
      note(agent, service.ID, true);
      state.removeService(service.ID);
      log.info("Service removed: the datacenter's servers check its URL now", { service: service.ID });
    }
  }
}
