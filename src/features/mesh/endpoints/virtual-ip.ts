// Reads a service's virtual IP, and sets its manual ones. `state/commands/virtual-ip.ts` assigns the others.
import { toRead, toWrite } from "../../../acl/rights.ts";
import {
  type CommandEndpoint,
  everything,
  keyOf,
  type Prepared,
  type QueryEndpoint,
} from "../../../endpoint/endpoint.ts";
import { joined } from "../../../state/reads/results.ts";
import type { ManualVirtualIps, VirtualIpAssign } from "../../../state/commands/virtual-ip.ts";
import { refused } from "../../../types/error.ts";
import { formatIp, networkContains, parseCidr, parseIp } from "../../../util/ip-address.ts";
import { quote } from "../../../util/quote.ts";

const MANUAL_IPS_MAX = 8;

/** A service's virtual IP, or "". If `isAwaited`, the service gets one once the leader has set the range. */
export const virtualIpGet: QueryEndpoint<string, { address: string; isAwaited: boolean }> = {
  kind: "query",
  name: "virtual-ip.get",
  gateway: { route: null },
  needs: (service) => [toRead("service", service)],
  visible: everything,
  run(state, service) {
    const ips = state.virtualIp(service);
    const awaits = state.awaitsVirtualIp(service);
    return joined({ address: ips.value?.Address ?? "", isAwaited: awaits.value }, ips, awaits);
  },
  key: (service) => keyOf("virtual-ip.get", service),
};

/** Replaces a service's manual virtual IPs. */
export const virtualIpSet: CommandEndpoint<Omit<VirtualIpAssign, "type">, ManualVirtualIps> = {
  kind: "command",
  name: "virtual-ip.set",
  gateway: { route: "/v1/internal/service-virtual-ip", isWrite: true, values: null },
  needs: () => [toWrite("mesh")],
  prepare({ state }, { service, addresses: given }): Prepared<ManualVirtualIps> {
    if (given.length > MANUAL_IPS_MAX)
      throw refused(`cannot associate more than ${MANUAL_IPS_MAX} manual virtual IPs with the same service`);
    const cidr = state.virtualIpRange;
    const addresses = given.map((address) => {
      const ip = parseIp(address);
      if (ip === null) throw refused(`${quote(address)} is not a valid IP address`);
      if (cidr !== null && networkContains(parseCidr(cidr)!, ip))
        throw refused(`${address} is in ${cidr}, which is for automatic virtual IPs: choose an address outside it`);
      return formatIp(ip);
    });
    if (cidr === null) return { answer: { isFound: false, takenFrom: [] } };
    return {
      command: { type: "virtual-ip.assign", service, addresses },
      reply(result) {
        if (!result.ok) throw refused(result.error.message);
        return result.value as ManualVirtualIps;
      },
    };
  },
};
