// A request that a command passes to its agent as it is, without the client.
import { type AgentConnection, tokenOf } from "./agent-address-and-token.ts";

/**
 * Sends the request with the command's token. Like the client, it repeats it after a 403 if the token has been rotated
 * meanwhile.
 * @param target the path and the query
 */
export async function rawRequest(agent: AgentConnection, target: string, init: RequestInit): Promise<Response> {
  for (let token = await tokenOf(agent); ;) {
    const headers = new Headers([...new Headers(agent.headers), ...new Headers(init.headers)]);
    if (token) headers.set("X-Consul-Token", token);
    const response = await agent.fetch(agent.address.replace(/\/+$/, "") + target, { ...init, headers });
    const refused = token;
    if (response.status !== 403 || (token = await tokenOf(agent)) === refused) return response;
    await response.body?.cancel();
  }
}
