// Finds a machine's private address again at each start, since it may have changed after `init` set the machine up.
// `init` writes the template that asks for it, `FindPrivateIP`, with the interface and the address that it found.
import { type InterfaceAddress, privateIpv4 } from "./network-interface.ts";
import { AddressTemplateError } from "./template-syntax.ts";

/** Bridges for containers and virtual machines, which other machines cannot reach. */
const LOCAL_BRIDGE = /^(docker|br-|virbr|cni|podman|lx[cd]br)/;

/** The template for an address that was found on one of these interfaces. */
export function findingTemplate(address: string, interfaces: readonly InterfaceAddress[]): string {
  const name = interfaces.find((each) => each.address === address)?.name ?? "";
  return `{{ FindPrivateIP ${JSON.stringify(name)} ${JSON.stringify(address)} }}`;
}

/**
 * The machine's present address, given that the interface `name` once had the address `first`.
 * @throws AddressTemplateError if there is none, or if it would be a guess.
 */
export function findPrivateIp(name: string, first: string, interfaces: readonly InterfaceAddress[]): string {
  const privates = privateIpv4(interfaces);
  // Loopback and link-local addresses mean that the network is not up yet.
  const usable = interfaces.filter(
    ({ address }) => privates.includes(address) && (address === first || !/^(127|169\.254)\./.test(address)),
  );
  const own = usable.filter((each) => each.name === name);
  const others = usable.filter((each) => !LOCAL_BRIDGE.test(each.name));
  const found =
    (own.length > 0 ? own : others).find(({ address }) => address === first) ??
    // The system lists an interface's primary address first.
    own[0] ??
    (others.length === 1 ? others[0] : others.find(({ defaultRoute }) => defaultRoute === true));
  if (found !== undefined) return found.address;
  const has = others.length === 0 ? "no other" : `several others (${others.map(({ address }) => address).join(", ")})`;
  throw new AddressTemplateError(
    `${name} has no private address, and this machine has ${has}. ` +
      "Wait for the network, or set advertise_addr to the address at which other agents reach it",
  );
}
