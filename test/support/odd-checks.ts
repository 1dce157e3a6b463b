// Checks of odd servers and odd targets, each with its right verdict. A test pins these verdicts, and
// `scripts/compare-consul.ts` compares them with Consul's.
import { constants } from "node:crypto";
import type { ServerHttp2Stream } from "node:http2";
import { createServer } from "node:net";
import type { TlsOptions, TLSSocket } from "node:tls";
import { gzipSync } from "node:zlib";
import { type CertificateKind, type OddServers, OK, type Reply } from "./odd-servers.ts";
import { PAGE } from "./paged-body.ts";

type Definition = Record<string, unknown>;
type Start = (servers: OddServers) => Promise<Definition>;

export interface OddCheck {
  name: string;
  /** Starts the servers, and returns the fields of the check's definition. */
  start: Start;
  verdict: "passing" | "warning" | "critical";
  /** Consul says critical. It has passed here before, on some runtime, so it still does. */
  isLenient?: boolean;
  /** The runtimes whose TLS or sockets cannot do it. docs/differences.md lists these. */
  beyond?: string[];
  /** The end of the output. */
  output?: string;
}

const NOT_DENO = { beyond: ["deno"] };

const passes = (name: string, start: Start, more: Partial<OddCheck> = {}): OddCheck => ({
  name,
  start,
  verdict: "passing",
  ...more,
});
const fails = (name: string, start: Start): OddCheck => ({ name, start, verdict: "critical" });
const lenient = (name: string, start: Start): OddCheck => passes(name, start, { isLenient: true });

/** A check of `url`, in which PORT stands for the server's port. */
const http =
  (reply: Reply, url = "http://127.0.0.1:PORT/", more: Definition = {}): Start =>
  async (servers) => {
    const port = await servers.plain(reply, url.includes("::1") ? "::1" : undefined);
    return { HTTP: url.replace("PORT", String(port)), ...more };
  };
const status = (line: string): Start => http(`${line}\r\nContent-Length: 0\r\n\r\n`);
const headers = (lines: string, body = "ok"): Start => http(`HTTP/1.1 200 OK\r\n${lines}\r\n\r\n${body}`);
const NOT_FOUND = "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n";
/** Is healthy only for a request that matches. */
const only = (wanted: RegExp) => (request: string) => (wanted.test(request) ? OK : NOT_FOUND);
const sending = (more: Definition, wanted: RegExp): Start => http(only(wanted), undefined, more);
const path = (written: string, wanted: RegExp): Start => http(only(wanted), `http://127.0.0.1:PORT${written}`);
const moved = (location: string, code = 302): string => `HTTP/1.1 ${code} Moved\r\nLocation: ${location}\r\n\r\n`;
/** Redirects `/start`, and then wants a request that matches. */
const redirect = (location: string, wanted: RegExp, code = 302, more: Definition = {}, origin = "127.0.0.1"): Start =>
  http(
    (request, { localPort }) =>
      /^\w+ \/start /.test(request) ? moved(location.replace("PORT", String(localPort)), code) : only(wanted)(request),
    `http://${origin}:PORT/start`,
    more,
  );
const hops = (count: number): Start =>
  http((request) => {
    const done = Number(/\/(\d*)/.exec(request)?.[1]);
    return done < count ? moved(`/${done + 1}`) : OK;
  });
const endless =
  (head: string, piece: string): Reply =>
  (_request, socket) => {
    const pump = (): void => void socket.write(piece.repeat(4096), (error) => error || setTimeout(pump, 1));
    socket.write(head, pump);
  };
const zipped = gzipSync("unpacked").toString("latin1");

const STATUS_LINES = [
  passes("status: no reason", status("HTTP/1.1 200")),
  passes("status: several spaces", status("HTTP/1.1   200   OK")),
  passes("status: 299", status("HTTP/1.1 299 Whatever")),
  passes("status: control bytes in the reason", status("HTTP/1.1 200 \x01\xff\x00")),
  passes("status: a CR in the reason", status("HTTP/1.1 200 O\rK")),
  passes("status: a reason of 100 kB", status(`HTTP/1.1 200 ${"k".repeat(100_000)}`)),
  ...["0.9", "1.2", "2.0", "9.9"].map((version) => passes(`status: HTTP/${version}`, status(`HTTP/${version} 200 OK`))),
  passes("status: 429", status("HTTP/1.1 429 Busy"), { verdict: "warning" }),
  lenient("status: an empty line first", status("\r\nHTTP/1.1 200 OK")),
  lenient("status: RTSP", status("RTSP/1.0 200 OK")),
  ...["HTTP/2 200", "http/1.1 200 OK", "HTTP/1.1 2000 OK", "HTTP/1.1 200OK", "HTTP/1.1\t200 OK", "ICY 200 OK"].map(
    (line) => fails(`status: ${JSON.stringify(line)}`, status(line)),
  ),
  ...[101, 304, 503, 999].map((code) => fails(`status: ${code}`, status(`HTTP/1.1 ${code} No`))),
  fails("status: no HTTP", http("SSH-2.0-OpenSSH_9.2\r\n")),
  fails("status: no reply", http("")),
  passes(
    "1xx: 100, 102 and 103",
    status("HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 102 Wait\r\n\r\nHTTP/1.1 103 Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK"),
  ),
  passes("1xx: fifty of them", http("HTTP/1.1 199 Wait\r\n\r\n".repeat(50) + OK)),
  passes("1xx: with a length", http(`HTTP/1.1 100 Go\r\nContent-Length: 5\r\n\r\n${OK}`)),
  fails("1xx: and then 500", status("HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 500 No")),
  fails("1xx: and nothing more", http("HTTP/1.1 100 Go\r\n\r\n")),
];

const HEADERS = [
  ...[17_000, 1_000_000, 9_000_000].map((size) => passes(`header: ${size} bytes`, headers(`X: ${"a".repeat(size)}`))),
  fails("header: 11 MB", headers(`X: ${"a".repeat(11_000_000)}`)),
  fails("header: endless", http(endless("HTTP/1.1 200 OK\r\n", "X-Again: and again and again and again\r\n"))),
  passes("header: 5,000 of them", headers(Array.from({ length: 5000 }, (_, at) => `X-${at}: a`).join("\r\n"))),
  passes("header: bare LF", http("HTTP/1.1 200 OK\nA: b\nContent-Length: 2\n\nok"), { output: "Output: ok" }),
  passes("header: mixed line ends", http("HTTP/1.1 200 OK\nA: b\r\nC: d\n\r\nok")),
  fails("header: bare CR", http("HTTP/1.1 200 OK\rA: b\r\rok")),
  lenient("header: CR CR LF", http("HTTP/1.1 200 OK\r\r\nA: b\r\r\n\r\r\nok")),
  lenient("header: LF CR", http("HTTP/1.1 200 OK\n\rA: b\n\r\n\rok")),
  passes("header: folded", headers("A: b\r\n c\r\n\td")),
  passes("header: a folded length", headers("Content-Length:\r\n 2", "okay"), { output: "Output: ok" }),
  passes("header: a space in the name", headers("A b: c")),
  passes("header: a space before the colon", headers("A : c\r\nContent-Length : x")),
  passes("header: empty and not ASCII", headers("A:\r\nB: \xe9\xff")),
  lenient("header: control bytes in the value", headers("A: \x01\x7f")),
  lenient("header: NUL in the value", headers("A: \x00")),
  fails("header: no colon", headers("nonsense")),
  lenient("header: no name", headers(": a")),
  fails("header: brackets in the name", headers("A(b): c")),
  fails("header: a name that is not ASCII", headers("\xe9: c")),
  lenient("header: a space before the first", headers(" A: c")),
  fails("header: cut", http("HTTP/1.1 200 OK\r\nA: b\r\n")),
  passes("header: an upgrade is offered", headers("Connection: Upgrade\r\nUpgrade: h2c")),
  passes("length: twice the same", headers("Content-Length: 2\r\nContent-Length: 2")),
  passes("length: zeros and spaces", headers("Content-Length: \t002\t ")),
  passes("length: huge", headers("Content-Length: 9223372036854775807")),
  fails("length: two that differ", headers("Content-Length: 2\r\nContent-Length: 3")),
  ...["-1", "+2", "two", "2, 2", ""].map((text) => fails(`length: "${text}"`, headers(`Content-Length: ${text}`))),
  passes("length: beside chunks", headers("Content-Length: 9\r\nTransfer-Encoding: Chunked", "2\r\nok\r\n0\r\n\r\n")),
  lenient("coding: identity", headers("Transfer-Encoding: identity")),
  lenient("coding: chunked twice", headers("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", "0\r\n\r\n")),
];

const BODIES = [
  passes("body: HTTP/1.0 without a length", http("HTTP/1.0 200 OK\r\n\r\nwell"), { output: "Output: well" }),
  passes("body: HTTP/1.0 that claims chunks", http("HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nwell")),
  passes(
    "body: chunks with extensions and trailers",
    headers("Transfer-Encoding: chunked", "2;a=b\r\nwe\r\n02 \r\nll\r\n0\r\nA: b\r\n\r\n"),
    { output: "Output: well" },
  ),
  passes("body: bad chunks", headers("Transfer-Encoding: chunked", "nonsense\r\n")),
  passes("body: cut", headers("Content-Length: 100", "half"), { output: "Output: half" }),
  passes("body: longer than its length", headers("Content-Length: 1", "and more")),
  passes("body: with 204", http("HTTP/1.1 204 None\r\nContent-Length: 2\r\n\r\nok")),
  passes("body: with HEAD", http(OK, undefined, { Method: "HEAD" })),
  passes("body: 400 KB", headers(`Content-Length: ${PAGE.length}`, PAGE), { output: `Output: ${PAGE.slice(-4096)}` }),
  passes(
    "body: stalls after 400 KB",
    http((_request, socket) => void socket.write(`HTTP/1.1 200 OK\r\n\r\n${PAGE}`), undefined, { Timeout: "2s" }),
  ),
  passes("body: endless", http(endless("HTTP/1.1 200 OK\r\n\r\n", "more"), undefined, { Timeout: "2s" })),
  passes(
    "body: never comes",
    http((_request, socket) => void socket.write("HTTP/1.1 200 OK\r\n\r\n"), undefined, { Timeout: "2s" }),
  ),
  passes(
    "body: gzip",
    http((request) =>
      /^accept-encoding: gzip/im.test(request)
        ? `HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n${zipped}`
        : NOT_FOUND,
    ),
    { output: "Output: unpacked" },
  ),
  passes("body: broken gzip", headers("Content-Encoding: gzip", "nonsense")),
];

const URLS = [
  ...[
    "http://:PORT/",
    "http://:PORT",
    "HTTP://LOCALHOST:PORT",
    "http://0.0.0.0:PORT/",
    "http://[::]:PORT/",
    "http://127.0.0.1:000PORT/",
    "http://[::ffff:127.0.0.1]:PORT/",
    "http://[::1]:PORT/",
    "http://[::1%25lo]:PORT/",
    "http://::1:PORT/",
    "http://@127.0.0.1:PORT/",
  ].map((url) => passes(`URL: ${url}`, http(OK, url))),
  ...[" http://127.0.0.1:PORT/\n", "http:/127.0.0.1:PORT/", "http://127.1:PORT/", "http://127.0.0.1:PORT/100%"].map(
    (url) => lenient(`URL: ${JSON.stringify(url)}`, http(OK, url)),
  ),
  ...["127.0.0.1:PORT/", "ftp://127.0.0.1:PORT/", "https://127.0.0.1:PORT/"].map((url) =>
    fails(`URL: ${url}`, http(OK, url, { Timeout: "2s" })),
  ),
  passes("URL: a query without a path", path("?a=b#c", /^GET \/\?a=b /)),
  passes("URL: dots as written", path("/a/../b/./%2e%2e//c", /^GET \/a\/\.\.\/b\/\.\/%2e%2e\/\/c /)),
  lenient("URL: dots resolved", path("/a/../b", /^GET \/b /)),
  passes("URL: odd letters in the path", path("/a b|\\é", /^GET \/a%20b%7C%5C%C3%A9 /)),
  passes("URL: quotes in the query", path(`/?q="a"&r='b'&s=%`, /^GET \/\?q="a"&r='b'&s=% /)),
  lenient("URL: a space in the query", path("/?q=a b", /^GET \/\?q=a%20b /)),
  ...[
    ["me:p%40ss", "me:p@ss"],
    ["me:p@s:s", "me:p@s:s"],
    ["token", "token:"],
    [":secret", ":secret"],
    ["me:%ff", "me:\xff"],
  ].map(([written, meant = ""]) =>
    passes(
      `URL: the login ${written}`,
      http(
        (request) => (request.includes(`Basic ${btoa(meant)}\r`) ? OK : NOT_FOUND),
        `http://${written}@127.0.0.1:PORT/`,
      ),
    ),
  ),
  passes(
    "request: Authorization beats the login",
    http(only(/: Bearer t/), "http://a:b@127.0.0.1:PORT/", { Header: { Authorization: ["Bearer t"] } }),
  ),
  passes("request: a header in UTF-8", sending({ Header: { A: ["é€"] } }, /^A: \xc3\xa9\xe2\x82\xac\r/m)),
  passes(
    "request: an empty Host and agent",
    sending({ Header: { Host: [""], "User-Agent": [""] } }, /^Host: 127[^]*^User-Agent: Consul/m),
  ),
  passes("request: a wrong length", sending({ Header: { "Content-Length": ["5"] } }, /^GET/)),
  passes("request: a POST without a body", sending({ Method: "POST" }, /^Content-Length: 0\r/im)),
  passes("request: an unusual method", sending({ Method: "PURGE", Body: "é" }, /^PURGE [^]*\n\xc3\xa9$/)),
  lenient("request: a method in lower case", sending({ Method: "get" }, /^GET /)),
  fails("request: a line break in a header", sending({ Header: { A: ["b\r\nC: d"] } }, /^GET/)),
];

const BEARER = { Header: { Authorization: ["Bearer t"] } };
const toOtherPort =
  (host: string, wanted: RegExp): Start =>
  async (servers) =>
    http(moved(`http://${host}:${await servers.plain(only(wanted))}/`), undefined, BEARER)(servers);

const REDIRECTS = [
  passes("redirect: relative", redirect("a/../b?c#d", /^GET \/b\?c /)),
  passes("redirect: only a query", redirect("?a", /^GET \/start\?a /)),
  passes("redirect: no scheme", redirect("//localhost:PORT/b", /^GET \/b /)),
  passes("redirect: to no host", redirect("http://:PORT/b", /^GET \/b /)),
  passes("redirect: from no host", redirect("/b", /^GET \/b /, 302, {}, "")),
  passes("redirect: UTF-8 and a space", redirect("/\xc3\xa9 b", /^GET \/%C3%A9%20b /)),
  passes("redirect: 40 kB long", redirect(`/${"b".repeat(40_000)}`, /^GET \/b{40000} /)),
  passes("redirect: two locations", redirect("/b\r\nLocation: /c", /^GET \/b /)),
  passes("redirect: a folded location", redirect("\r\n /b", /^GET \/b /)),
  passes("redirect: to a login", redirect("http://a:b@127.0.0.1:PORT/b", /Basic YTpi/)),
  passes("redirect: keeps the login", redirect("/b", /Basic YTpi/, 302, {}, "a:b@127.0.0.1")),
  passes("redirect: keeps Host", redirect("/b", /^Host: svc.test/m, 302, { Header: { Host: ["svc.test"] } })),
  passes(
    "redirect: names the referrer",
    redirect("/b", /^Referer: http:\/\/127.0.0.1:\d+\/start\r/m, 302, {}, "a:b@127.0.0.1"),
  ),
  passes(
    "redirect: 303 drops the body and its type",
    redirect("/b", /^GET (?![^]*Content-)/, 303, { Method: "POST", Body: "x", Header: { "Content-Type": ["a/b"] } }),
  ),
  passes("redirect: 308 keeps the body", redirect("/b", /^PUT [^]*\nx$/, 308, { Method: "PUT", Body: "x" })),
  passes("redirect: another port gets the token", toOtherPort("127.0.0.1", /Bearer t/)),
  passes("redirect: another host gets no token", toOtherPort("localhost", /^(?![^]*Bearer)/)),
  passes("redirect: nine times", hops(9)),
  fails("redirect: ten times", hops(10)),
  fails("redirect: nowhere", status("HTTP/1.1 302 Found")),
  fails("redirect: 300", redirect("/b", /^GET/, 300)),
  fails("redirect: disabled", redirect("/b", /^GET/, 302, { DisableRedirects: true })),
];

const SKIP = { TLSSkipVerify: true };
const https =
  (options: TlsOptions, kind: CertificateKind = {}, more: Definition = SKIP, reply: Reply = OK): Start =>
  async (servers) => ({ HTTP: `https://127.0.0.1:${await servers.tls(options, kind, reply)}/`, ...more });
const TLS12 = { maxVersion: "TLSv1.2" } as const;
const RSA = { key: "rsa:2048" };
const CBC = { ...TLS12, ciphers: "ECDHE-ECDSA-AES128-SHA" };
const named = (name: string, sent: string): Start =>
  https({}, {}, { ...SKIP, TLSServerName: name }, (_request, socket) =>
    ((socket as TLSSocket).servername || "") === sent ? OK : NOT_FOUND,
  );
const overHttp2 =
  (serve: (stream: ServerHttp2Stream, path: string) => void): Start =>
  async (servers) => ({ HTTP: `https://127.0.0.1:${await servers.http2(true, serve)}/`, ...SKIP });
const respond = (stream: ServerHttp2Stream, code: number, more = {}): void => {
  stream.respond({ ":status": code, ...more });
  stream.end("over h2");
};

const TLS = [
  passes("TLS: 1.2", https(TLS12)),
  passes("TLS: 1.3", https({ minVersion: "TLSv1.3" })),
  fails("TLS: 1.1", https({ minVersion: "TLSv1", maxVersion: "TLSv1.1" })),
  fails("TLS: a stranger, verified", https({}, {}, {})),
  passes("TLS: no host", async (servers) => ({ HTTP: `https://:${await servers.tls({})}/`, ...SKIP })),
  passes("TLS: only CBC", https(CBC), NOT_DENO),
  passes("TLS: only ChaCha20", https({ ...TLS12, ciphers: "ECDHE-ECDSA-CHACHA20-POLY1305" })),
  passes("TLS: only RSA key exchange", https({ ...TLS12, ciphers: "AES128-GCM-SHA256" }, RSA), {
    ...NOT_DENO,
    isLenient: true,
  }),
  passes("TLS: only the group P-384", https({ ecdhCurve: "P-384" })),
  passes("TLS: only the group P-521", https({ ecdhCurve: "P-521" }), NOT_DENO),
  passes("TLS: only a post-quantum group", https({ ecdhCurve: "X25519MLKEM768" })),
  // 1 is OpenSSL's SSL_OP_NO_EXTENDED_MASTER_SECRET.
  passes("TLS: no extended master secret", https({ ...TLS12, secureOptions: 1 | constants.SSL_OP_NO_TICKET })),
  passes("TLS: asks for a certificate", https({ requestCert: true, rejectUnauthorized: false })),
  passes("TLS: a name with a final dot", named("svc.test.", "svc.test")),
  passes("TLS: a name with an underscore", named("a_b.test", "a_b.test")),
  passes("TLS: a name with a wildcard", named("*.test", "*.test"), NOT_DENO),
  passes("TLS: an address as the name", named("10.0.0.1", "")),
  passes("TLS: a header of 17,000 bytes", https({}, {}, SKIP, `HTTP/1.0 200 OK\nX: ${"a".repeat(17_000)}\n\n`)),
  passes("certificate: RSA of 1,024 bits", https({}, { key: "rsa:1024" }), NOT_DENO),
  passes("certificate: P-521", https({}, { key: "ec -pkeyopt ec_paramgen_curve:P-521" })),
  passes("certificate: Ed25519", https({}, { key: "ed25519" })),
  passes("certificate: SHA-1", https({}, { ...RSA, digest: "sha1" })),
  passes("certificate: no extensions", https({}, { extensions: [] })),
  passes("certificate: no subject", https({}, { subject: "/" })),
  passes(
    "certificate: an unknown critical extension",
    https({}, { extensions: ["1.2.3.4=critical,ASN1:NULL"] }),
    NOT_DENO,
  ),
  passes("certificate: only for clients", https({}, { extensions: ["extendedKeyUsage=clientAuth"] })),
  passes("certificate: not for signatures", https({}, { ...RSA, extensions: ["keyUsage=keyEncipherment"] }), {
    beyond: ["bun"],
  }),
  passes(
    "HTTP/2 only",
    overHttp2((stream) => respond(stream, 200)),
    { output: "Output: over h2" },
  ),
  passes(
    "HTTP/2 only: a long header",
    overHttp2((stream) => respond(stream, 200, { x: "a".repeat(40_000) })),
  ),
  passes(
    "HTTP/2 only: a redirect",
    overHttp2((stream, asked) => respond(stream, asked === "/" ? 302 : 200, { location: "/b" })),
  ),
  fails(
    "HTTP/2 only: 503",
    overHttp2((stream) => respond(stream, 503)),
  ),
];

/** A check whose `field` is `target`, in which PORT stands for the port that `open` returns. */
const aimed =
  (field: string, target: string, open: (servers: OddServers, host?: string) => Promise<number>, more = {}): Start =>
  async (servers) => {
    const port = await open(servers, target.includes("::1") ? "::1" : undefined);
    return { [field]: target.replace("PORT", String(port)), ...more };
  };
const grpcServer =
  (message: number[], extra = {}, isSecure = false) =>
  (servers: OddServers, host?: string): Promise<number> =>
    servers.http2(
      isSecure,
      (stream) => {
        stream.respond({ ":status": 200, "content-type": "application/grpc", ...extra }, { waitForTrailers: true });
        stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        const head = Buffer.alloc(5);
        head.writeUInt32BE(message.length, 1);
        stream.end(Buffer.concat([head, Buffer.from(message)]));
      },
      host,
    );
const SERVING = [8, 1];
const grpc = (message: number[], extra = {}): Start => aimed("GRPC", "127.0.0.1:PORT", grpcServer(message, extra));
const tcpServer = (servers: OddServers, host?: string): Promise<number> => servers.plain(OK, host);
const MANY = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`x-${at}`, "a"]));
const NO_TLS = { H2PingUseTLS: false };

const TARGETS = [
  ...[":PORT", "0.0.0.0:PORT", "[::]:PORT", "[127.0.0.1]:PORT", "127.0.0.1:+00PORT", "[::1%lo]:PORT"].flatMap(
    (target) => [
      passes(`TCP: ${target}`, aimed("TCP", target, tcpServer)),
      passes(`gRPC: ${target}`, aimed("GRPC", target.replace("%", "%25"), grpcServer(SERVING))),
      passes(`H2 ping: ${target}`, aimed("H2PING", target, grpcServer(SERVING), NO_TLS)),
    ],
  ),
  ...[":PORT", "localhost:+00PORT"].map((target) =>
    passes(
      `UDP: ${target}`,
      aimed("UDP", target, (servers) => servers.udp()),
      NOT_DENO,
    ),
  ),
  fails("TCP: a URL", aimed("TCP", "tcp://127.0.0.1:PORT", tcpServer)),
  passes(
    "TCP: closed at once",
    aimed("TCP", ":PORT", (servers) => servers.listen(createServer((socket) => socket.end()))),
  ),
  passes(
    "TCP: TLS and no host",
    aimed("TCP", ":PORT", (servers) => servers.tls({}), { TCPUseTLS: true, ...SKIP }),
  ),
  passes(
    "TCP: TLS with Ed25519",
    aimed("TCP", ":PORT", (servers) => servers.tls({}, { key: "ed25519" }), { TCPUseTLS: true, ...SKIP }),
  ),
  passes(
    "gRPC: TLS and no host",
    aimed("GRPC", ":PORT/a/b", grpcServer(SERVING, {}, true), { GRPCUseTLS: true, ...SKIP }),
  ),
  passes("gRPC: unknown fields first", grpc([0x12, 2, 8, 2, 0x1d, 0, 0, 0, 0, ...SERVING])),
  passes("gRPC: a padded number", grpc([8, 0x81, 0])),
  passes("gRPC: a reply of 100 kB", grpc([...SERVING, 0x12, 0xa0, 0x8d, 6, ...new Uint8Array(100_000)])),
  passes("gRPC: a header of 40,000 bytes", grpc(SERVING, { x: "a".repeat(40_000) })),
  passes("gRPC: 300 headers", grpc(SERVING, MANY)),
  passes(
    "gRPC: a header of 200 kB",
    grpc(SERVING, Object.fromEntries([1, 2, 3, 4, 5].map((at) => [`x-${at}`, "a".repeat(40_000)]))),
  ),
  fails("gRPC: not serving", grpc([8, 2])),
  fails("gRPC: an empty reply", grpc([])),
  passes("H2 ping: TLS and no host", aimed("H2PING", ":PORT", grpcServer(SERVING, {}, true), SKIP)),
  fails("H2 ping: HTTP/1 only", aimed("H2PING", ":PORT", tcpServer, NO_TLS)),
];

export const ODD_CHECKS: readonly OddCheck[] = [STATUS_LINES, HEADERS, BODIES, URLS, REDIRECTS, TLS, TARGETS].flat();
