// The largest configurations that a sidecar and a gRPC client can get, for a test of steps and a benchmark of times.
import type { ResourceKind } from "../../../../src/features/mesh/xds/resources/source.ts";
import { BIG, entryOf, largestEntries, mostItems, nameAt } from "../largest-entries.ts";

export interface LargeScene {
  /** Paths below `/v1/`, and the bodies to put there. */
  writes(): [string, object][];
  /** The names that the gRPC client asks for. The default is the large service. */
  readonly services?: string[];
  /** What the status must say is denied. The default is nothing. */
  readonly denied?: RegExp;
}

const HTTP = { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } };
const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
const largest = (kind: Parameters<typeof mostItems>[0]) => entryOf(kind, mostItems(kind));

function withProxy(entries: readonly object[], upstreams: readonly string[] = [BIG]): [string, object][] {
  const Upstreams = upstreams.map((DestinationName, at) => ({ DestinationName, LocalBindPort: 1000 + at }));
  const Proxy = { DestinationServiceName: BIG, LocalServicePort: 80, Upstreams };
  return [
    ...entries.map((entry): [string, object] => ["config", entry]),
    ["agent/service/register", { Name: "proxy", Kind: "connect-proxy", Port: 999, Proxy }],
  ];
}

const patterned = (at: number) => ({ PathRegex: `/a${at}/[a-z]+` });

/** Together the entries of a chain are too large to be served, so each also comes alone. */
export const LARGE_SCENES: Record<string, LargeScene> = {
  "the largest entry of each kind": { writes: () => withProxy(largestEntries()), denied: /is over 16 MiB/ },
  "the largest router": {
    writes: () =>
      withProxy([HTTP, entryOf("service-resolver", 1), entryOf("service-splitter", 2), largest("service-router")]),
  },
  "the largest splitter": { writes: () => withProxy([HTTP, largest("service-splitter")]) },
  "the largest resolver": { writes: () => withProxy([HTTP, largest("service-resolver")]) },
  "many patterns": {
    writes: () =>
      withProxy([
        HTTP,
        { Kind: "service-router", Name: BIG, Routes: times(700, (at) => ({ Match: { HTTP: patterned(at) } })) },
        {
          Kind: "service-intentions",
          Name: BIG,
          Sources: [
            {
              Name: "a",
              Permissions: times(700, (at) => ({ Action: at % 2 ? "allow" : "deny", HTTP: patterned(at) })),
            },
          ],
        },
      ]),
  },
  "2,000 upstreams and names": { writes: () => withProxy([HTTP], times(2000, nameAt)), services: times(2000, nameAt) },
};

interface Request {
  readonly kind: ResourceKind;
  readonly node?: object;
  readonly resource_names?: string[];
}

/** The first requests of a sidecar and of a gRPC client. Each gets one answer. */
export const requestsOf = ({ services = [BIG] }: LargeScene): Request[][] => [
  [
    { kind: "cluster", node: { id: "proxy", metadata: { "proconsul.sidecar": true } } },
    { kind: "extension", resource_names: ["intentions.http"] },
  ],
  [{ kind: "listener", node: { id: "grpc" }, resource_names: services }],
];
