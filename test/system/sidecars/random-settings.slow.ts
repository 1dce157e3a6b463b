// Envoy rejects nothing that a sidecar gets for random entries and registrations. ROUNDS=150 runs the whole proof.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { within } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { randomService } from "../grpc/random-entries.ts";
import { intentions, Site, speaks } from "./mesh.ts";

const ROUNDS = Number(process.env.ROUNDS ?? 6);
const NUMBERS = [0, 1, 100, 101, 8193, 2 ** 31, 2 ** 32 - 1];
const SUITES = "ECDHE_ECDSA ECDHE_RSA RSA"
  .split(" ")
  .flatMap((key) =>
    "AES_128_GCM_SHA256 AES_256_GCM_SHA384 AES_128_CBC_SHA AES_256_CBC_SHA CHACHA20_POLY1305_SHA256 RC4_128_SHA"
      .split(" ")
      .map((cipher) => `TLS_${key}_WITH_${cipher}`),
  );
/** Parts of regular expressions, on which our library and Envoy's might disagree. */
const PIECES =
  String.raw`a / . .* + * ? | ( ) (?: (?i) (?s: (?U) (?- (?P<n> (?<n> (?<= [ ] [^ - ^ $ {2} {0,900} {1000} {,3} {3,1} { } \pL \PN \p{Greek} \p{^Lu}
  \p{Any} \p{Cn} \p{Alphabetic} \d \W \b \A \z \Z \C \Q \E \1 \0 \8 \x41 \x{ff} \x{100} \377 \400 \x{10FFFF} \x{D800} \x{110000} \_ \é \e \\ [:alpha:] [[:word:]] [a-\d] é 😀 [^é] (.{30})`.split(
    /\s+/,
  );

/** Every address is on loopback, and every path is in `dir`. */
function settingsOf(random: Random, ports: readonly number[], dir: string, chain: string) {
  const one = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const maybe = <T>(value: T): T | undefined => (random.below(2) === 0 ? value : undefined);
  const some = <T>(most: number, make: (at: number) => T): T[] =>
    Array.from({ length: random.below(most + 1) }, (_, at) => make(at));
  const fields = (names: string, value: () => unknown) =>
    Object.fromEntries(names.split(" ").map((name) => [name, maybe(value())]));
  const number = () => one(NUMBERS);
  const anything = () => one<unknown>([...NUMBERS, -1, 2 ** 40, 1.5, "7", "5s", "x", true, [], {}]);
  const flag = () => true;
  const pattern = () => one(PIECES) + some(5, () => one(PIECES)).join("");
  const text = () => one(["a", "é", "\u0000", "a\nb", "%", "x".repeat(300)]);
  const tls = () => ({
    ...one([
      {},
      { TLSMinVersion: one(["TLS_AUTO", "TLSv1_0", "TLSv1_3"]) },
      { TLSMaxVersion: one(["TLSv1_1", "TLSv1_2"]) },
    ]),
    CipherSuites: some(3, () => one(SUITES)),
  });
  const RequestNormalization = {
    ...fields("InsecureDisablePathNormalization MergeSlashes", flag),
    PathWithEscapedSlashesAction: maybe(
      one(["IMPLEMENTATION_SPECIFIC_DEFAULT", "KEEP_UNCHANGED", "UNESCAPE_AND_REDIRECT", "UNESCAPE_AND_FORWARD"]),
    ),
    HeadersWithUnderscoresAction: maybe(one(["ALLOW", "DROP_HEADER"])),
  };
  const PassiveHealthCheck = {
    ...fields("Interval BaseEjectionTime", () => one(["1ns", "1s", "10m", "2562047h"])),
    ...fields("MaxFailures Consecutive5xx ConsecutiveGatewayFailure", number),
    ...fields("EnforcingConsecutive5xx EnforcingConsecutiveGatewayFailure MaxEjectionPercent", () => one([0, 100])),
  };
  const Defaults = {
    ConnectTimeoutMs: maybe(number()),
    Limits: fields("MaxConnections MaxPendingRequests MaxConcurrentRequests", number),
    PassiveHealthCheck,
    BalanceOutboundConnections: maybe("exact_balance"),
  };
  const header = () => ({
    Name: one(["a", "Host", ":path", ":x", text()]),
    ...fields("Invert IgnoreCase", flag),
    ...one([{ Present: true }, { Regex: pattern() }, { [one(["Exact", "Prefix", "Suffix", "Contains"])]: text() }]),
  });
  const permission = () => ({
    Action: one(["allow", "deny"]),
    HTTP: {
      ...one([{ PathPrefix: `/${text()}` }, { PathRegex: pattern() }, { PathRegex: pattern() }]),
      Header: some(2, header),
      Methods: maybe([one(["GET", "get", "("])]),
    },
  });
  const sources = some(8, (at) => [
    `${one([text(), "]^-\\"])}${at}`,
    one<string | object[]>(["allow", "deny", [permission(), ...some(40, permission)]]),
  ]);
  const format = () =>
    one([{}, { JSONFormat: one(['{"a":{"b":"%PROTOCOL%"},"c":1}', "[]", "{}"]) }, { TextFormat: "%PROTOCOL%" }]);
  const entries = [
    {
      Kind: "mesh",
      TLS: { Incoming: tls(), Outgoing: tls() },
      HTTP: { SanitizeXForwardedClientCert: maybe(true), Incoming: { RequestNormalization } },
    },
    {
      Kind: "proxy-defaults",
      Name: "global",
      AccessLogs: {
        ...fields("Enabled DisableListenerLogs", flag),
        ...one([{ Type: "stderr" }, { Type: "file", Path: join(dir, "log") }]),
        ...format(),
      },
    },
    speaks("web", one(["http", "http2", "grpc"]), {
      ...fields("MaxInboundConnections LocalConnectTimeoutMs LocalRequestTimeoutMs MaxRequestHeadersKB", number),
      BalanceInboundConnections: maybe("exact_balance"),
      UpstreamConfig: { Defaults },
    }),
    intentions("web", { ...Object.fromEntries(sources), "*": one(["allow", "deny"]) }),
  ];
  const protocol = () => maybe(one(["tcp", "http", "http2", "grpc", "udp"]));
  const upstream = (at: number) => ({
    DestinationName: at === 0 ? chain : `${one(["a b", "é", "a:b?dc=c", "x".repeat(300)])}${at}`,
    ...one([
      {},
      {},
      { Datacenter: "dc1" },
      { Datacenter: "nowhere" },
      { DestinationPeer: "far" },
      { DestinationType: "prepared_query" },
    ]),
    ...one([
      {
        LocalBindPort: at === 1 ? one([...ports, 70_000]) : ports[at],
        LocalBindAddress: ["127.0.0.1", "127.0.0.2", "localhost"][at % 3],
      },
      {
        LocalBindSocketPath: join(dir, `${chain}-${at}${one(["", "x".repeat(100)])}`),
        LocalBindSocketMode: one(["", "600", "7777"]),
      },
    ]),
    Config: maybe({
      protocol: protocol(),
      connect_timeout_ms: maybe(anything()),
      limits: maybe(fields("max_connections", anything)),
      passive_health_check: maybe(fields("interval max_ejection_percent base_ejection_time", anything)),
    }),
  });
  const proxy = {
    ...one([
      {},
      { LocalServiceAddress: "localhost" },
      { LocalServiceSocketPath: join(dir, "app") },
      { LocalServicePort: 70_000 },
    ]),
    Config: {
      protocol: protocol(),
      ...fields(
        "max_inbound_connections local_connect_timeout_ms local_idle_timeout_ms max_request_headers_kb",
        anything,
      ),
    },
    Upstreams: [upstream(0), ...some(4, (at) => upstream(at + 1))],
    Expose: {
      Paths: some(2, (at) => ({
        Path: one(["/", "a", `/${text()}`]),
        ListenerPort: ports[at + 3],
        LocalPathPort: one([0, ports[0]]),
        Protocol: maybe("HTTP2"),
      })),
    },
  };
  return { entries, proxy };
}

test("Envoy accepts all that a sidecar gets for random settings", { skip: envoyUnavailable() }, async (t) => {
  const site = await Site.start();
  t.after(() => site.stop());
  const [Port, ...ports] = await freePorts(7);
  const web = await site.sidecar({ Name: "web", Port });
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const random = new Random(seed);
    const chain = `s${seed}`;
    const { entries, proxy } = settingsOf(random, ports, site.agent.dir, chain);
    await site.write(...randomService(random, chain, []).entries, ...entries);
    // This upstream shows in the status, once the sidecar has been built from this round's registration.
    const marker = {
      DestinationName: `round-${seed}`,
      DestinationPeer: "far",
      LocalBindSocketPath: join(site.agent.dir, "never"),
    };
    await site.register({ Name: "web", Port }, { ...proxy, Upstreams: [...proxy.Upstreams, marker] }, web.port);
    await site.reports("web", "denied", new RegExp(`"round-${seed}"`));
    const status = await within(12_000, `seed ${seed}: Envoy answers`, async () => {
      const found = (await site.status("web"))!;
      const lists = found.Resources.filter(({ Kind }) => Kind === "listener" || Kind === "cluster");
      return [...lists, ...found.Sent].every(({ State }) => State !== "pending") && found;
    });
    assert.deepEqual(
      status.Resources.flatMap(({ Error }) => Error || []),
      [],
      `seed ${seed}`,
    );
    assert.doesNotMatch(JSON.stringify(status.Problems), /Cannot build/, `seed ${seed}`);
  }
  await site.assertNothingRejected();
});
