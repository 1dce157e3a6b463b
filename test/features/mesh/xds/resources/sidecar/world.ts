// Builds a sidecar from plain values, with the real defaults and chains, and without an agent.
import assert from "node:assert/strict";
import { compileChain } from "../../../../../../src/features/mesh/config-entry/chain-compiler.ts";
import { withProxyDefaults } from "../../../../../../src/features/mesh/config-entry/proxy-merge.ts";
import { sidecarOf } from "../../../../../../src/features/mesh/xds/resources/sidecar/sidecar.ts";
import type {
  Built,
  Mesh,
  RuleProblem,
  XdsResource,
} from "../../../../../../src/features/mesh/xds/resources/source.ts";
import { loadWire } from "../../../../../../src/features/mesh/xds/wire/messages.ts";
import { OperationalError } from "../../../../../../src/types/error.ts";
import { finish } from "../../../../../../src/util/interruptible-work.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- tests write arbitrary fields
export type Loose = any;

const wire = await loadWire();

export const loaded = (value: Loose): Loose => ({ state: "loaded", value });
export const LOADING = { state: "loading" } as const;
export const failed = (code: OperationalError["code"]) =>
  ({ state: "failed", error: new OperationalError(code, "no") }) as const;

/**
 * The sidecar of "web" in dc1, with all its parts. It is null if it cannot be built; parts that cannot are left out.
 */
export function build(proxy: Loose, entries: readonly Loose[] = [], reads: Partial<Mesh> = {}) {
  const entry = (kind: string, name: string): Loose =>
    entries.find(({ Kind, Name }) => Kind === kind && Name === name) ?? null;
  const mesh: Mesh = {
    datacenter: "dc1",
    datacenters: () => loaded(["dc1", "dc2"]),
    allowsByDefault: () => loaded(false),
    chain: (service, datacenter = "dc1", overrides = {}) =>
      loaded(compileChain({ service, datacenter, overrides, trustDomain: "dc1.consul" }, entry)),
    instances: () => loaded([]),
    preparedQuery: (_, Datacenter) => loaded({ Service: "found", Datacenter, Nodes: [] }),
    proxy: () => LOADING,
    intentions: (DestinationName) =>
      loaded(
        (entry("service-intentions", DestinationName)?.Sources ?? []).map(({ Name, Peer, ...rest }: Loose) => ({
          DestinationName,
          SourceName: Name,
          SourcePeer: Peer,
          Action: "",
          ...rest,
        })),
      ),
    entry: (kind, name) => loaded(entry(kind, name)),
    roots: (datacenter) =>
      loaded({ TrustDomain: `${datacenter}.consul`, Roots: [{ RootCert: `root of ${datacenter}` }] }),
    leaf: (service) => loaded({ CertPEM: service, PrivateKeyPEM: "key" }),
    exposure: () =>
      loaded({ host: "127.0.0.1", paths: [{ Path: "/up", LocalPathPort: 80, ListenerPort: 21_500 }], direct: [] }),
    ...reads,
  };
  const Proxy = { DestinationServiceName: "web", LocalServicePort: 80, ...proxy };
  const instance: Loose = { Kind: "connect-proxy", Address: "", Port: 21_000, Proxy };
  const global = entry("proxy-defaults", "global");
  const own = entry("service-defaults", "web");
  const whole = finish(sidecarOf(mesh, withProxyDefaults(instance, { global, own, protocols: [] })));
  if (whole === null) return null;
  const all: Built[] = [whole, ...whole.parts.flatMap((part) => finish(part.build(mesh)) ?? [])];
  const resources: XdsResource[] = all.flatMap((each) => each.resources);
  const problems: RuleProblem[] = all.flatMap((each) => each.problems);
  for (const resource of resources) wire.encodeResource(resource);
  assert.equal(
    new Set(resources.map(({ kind, name }) => `${kind} ${name}`)).size,
    resources.length,
    "names are unique",
  );
  const named = (kind: string): string[] => resources.filter((each) => each.kind === kind).map(({ name }) => name);
  const body = (name: string): Loose => resources.find((each) => each.name === name)?.body;
  const said = problems.map(({ effect, message }) => `${effect}: ${message}`).join("\n");
  return { resources, problems, said, named, body, partKeys: whole.parts.map(({ key }) => key) };
}
