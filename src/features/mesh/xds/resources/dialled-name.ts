// Finds the service that a gRPC program means by its target, the address that it dials. People keep the port and the
// DNS name that they used before, so `xds:///api.service.consul:8080` may mean the service `api`.
//
// https://github.com/grpc/proposal/blob/master/A47-xds-federation.md
import type { Mesh } from "./source.ts";

/** What a client asks for if its target has an authority. */
const WITH_AUTHORITY = /^xdstp:\/\/[^/]*\/envoy\.config\.listener\.v3\.Listener\/([^?]+)$/;
/** A name in DNS without its domain. Both ways to name a datacenter are Consul's. */
const LOOKUP = /^(.+?)\.(?:service|virtual|connect)(?:\.default\.(?:ns|ap))*(?:\.([\w-]+)(?:\.dc)?)?$/i;
/** Longer than a name in DNS with a port. */
const TARGET_CHARS_MAX = 300;

/** A service that a target may mean. */
export interface Dialled {
  readonly service: string;
  /** "" for the agent's own. */
  readonly datacenter: string;
}

/** The part of the target after `xds://AUTHORITY/`, from the name of a listener. */
export function targetOf(listener: string): string {
  const path = WITH_AUTHORITY.exec(listener)?.[1];
  try {
    return path === undefined ? listener : decodeURIComponent(path);
  } catch {
    return listener;
  }
}

function withoutDnsParts(target: string, domains: readonly string[]): Dialled {
  const host = target.replace(/(?<=.):\d{1,5}$/, "");
  const name = host.replace(/\.$/, "");
  for (const domain of [...domains, "consul"]) {
    const suffix = `.${domain.replace(/\.$/, "").toLowerCase()}`;
    const found = name.slice(-suffix.length).toLowerCase() === suffix && LOOKUP.exec(name.slice(0, -suffix.length));
    if (found) return { service: found[1]!, datacenter: found[2]?.toLowerCase() ?? "" };
  }
  return { service: host, datacenter: "" };
}

/** What a target may mean, from the most literal down. Lookups ignore case, but ACL rules do not. */
export function meaningsOf(target: string, domains: readonly string[]): Dialled[] {
  const literal = { service: target, datacenter: "" };
  if (target.length > TARGET_CHARS_MAX) return [literal];
  const plain = withoutDnsParts(target, domains);
  const lower = { ...plain, service: plain.service.toLowerCase() };
  return [literal, plain, lower].filter(({ service }, at, all) => service !== all[at - 1]?.service);
}

/**
 * Picks one meaning, or returns null while that is not known. A service that is really called "api:2" keeps its calls.
 * @param last the earlier choice. Such a service must not lose its callers to "api" with its last instance.
 */
export function dialledService(mesh: Mesh, target: string, last: Dialled | undefined): Dialled | null {
  const { names } = mesh;
  const all = meaningsOf(target, names?.domains ?? []);
  if (all.length === 1 || names === undefined) return all.at(-1)!;
  const isLiteral = ({ service }: Dialled): boolean => service.length === target.length;
  const [first, ...others] = all.filter(({ service }) => names.mayRead(service));
  if (first === undefined) {
    // Each refusal is repeated when the token's rights change.
    const plain = all.filter((each) => isLiteral(each) === isLiteral(all.at(-1)!));
    for (const { service, datacenter } of plain) mesh.chain(service, datacenter || undefined);
    return plain[0]!;
  }
  const plain = others.find((each) => !isLiteral(each));
  if (plain === undefined || !isLiteral(first) || last?.service === first.service) return first;
  const exists = names.exists(first.service);
  return exists === null ? null : exists ? first : plain;
}
