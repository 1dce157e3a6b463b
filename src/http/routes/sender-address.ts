// The address of a service that registers at a Worker without one. An agent's own address is the default elsewhere,
// because the service runs on the same machine. A Worker has no machine, so the sender's address takes that place.
import type { ServiceDefinition } from "../../config/definitions/service-definition.ts";
import { parseIp } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";

/**
 * Senders whose address is not that of a service's machine. Loopback stands for a service binding or `wrangler dev`.
 * Cloudflare gives the last address for every Worker's `fetch`.
 */
const NO_MACHINE = /^(127\.|::1$|::ffff:127\.|2a06:98c0:3600::103$)/i;

/** Returns the definition to register, and a warning for the client, or "". */
export function withSenderAddress(definition: ServiceDefinition, sender: string): [ServiceDefinition, string] {
  const { name, address, port, ports } = definition;
  // Nobody calls a service without a port.
  if (address !== "" || (port === 0 && ports.length === 0)) return [definition, ""];
  const missing = `service ${quote(name)} has no Address`;
  if (NO_MACHINE.test(sender) || parseIp(sender) === null)
    return [
      definition,
      `${missing}, and a Worker cannot tell where it runs. Callers will try their own machine. Set Address.`,
    ];
  return [
    { ...definition, address: sender },
    `${missing}, so the Worker took the sender's, ${sender}. Set Address if callers cannot reach that.`,
  ];
}
