// Answers the DNS names below `.ingress` and `.virtual`.
import type { Agent } from "../../agent/agent.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import { virtualIpEnsure } from "./actions/virtual-ips.ts";
import { healthIngress } from "./endpoints/gateways.ts";
import { virtualIpGet } from "./endpoints/virtual-ip.ts";

/** Adds both lookups to the agent's DNS. */
export function addLookups({ dns: { extra }, route, tokens }: Agent): void {
  extra.ingress = healthIngress;
  extra.virtualAddress = async (service, { ask, inTime }) => {
    const found = await ask(virtualIpGet, service, "", (value) => ({ ...value }));
    if (!found.isAwaited) return found;
    const origin = askedBy(tokens.dns);
    await inTime(Promise.resolve(route.act(newRequest(virtualIpEnsure, service, origin))));
    // Ask the leader, because this server may not have the new address yet.
    const { shared } = await inTime(Promise.resolve(route.query(newRequest(virtualIpGet, service, origin))));
    return shared.read.value;
  };
}
