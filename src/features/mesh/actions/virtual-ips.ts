// Starts virtual IPs when one is first asked for.
import { toRead, toWrite } from "../../../acl/rights.ts";
import type { AgentAction } from "../../../agent/actions/action.ts";

/** Sets the range from the leader's configuration, if the given service is waiting for an address. */
export const virtualIpEnsure: AgentAction<string, void> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "virtual-ip.ensure",
  gateway: { route: null, values: null },
  needs: (service) => [{ ...toWrite("mesh"), or: toRead("service", service) }],
  async run({ config: { connect, advertiseAddress }, server }, service) {
    if (!connect.enabled || !server.state.awaitsVirtualIp(service).value) return;
    const cidr = advertiseAddress.includes(":") ? connect.virtualIpCidrV6 : connect.virtualIpCidrV4;
    await server.write({ type: "virtual-ip.start", cidr });
  },
};
