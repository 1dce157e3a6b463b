// The requests of HTTP checks by `node:http`, against real servers. Passes on Node, Bun and Deno.
import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect, createServer as createTcpServer, type AddressInfo, type Socket } from "node:net";
import { Readable } from "node:stream";
import { after, before, test } from "node:test";
import { httpProbeBy } from "../../../../runtimes/node/checks/http-transport.ts";
import { proxyFor } from "../../../../runtimes/node/checks/proxy-environment.ts";
import { ReplyReader } from "../../../../runtimes/node/checks/reply-reader.ts";
import type { HttpProbeRequest } from "../../../../src/platform.ts";
import { certificate } from "../../../support/certificate.ts";

let plain: string;
let secure: string;
const open: { close(): void; closeAllConnections?(): void }[] = [];

before(async () => {
  plain = `http://127.0.0.1:${await listening(createServer(serve))}`;
  secure = `https://127.0.0.1:${await listening(createTlsServer(certificate(), serve))}`;
});
after(() => {
  for (const server of open) {
    server.close();
    server.closeAllConnections?.();
  }
});

async function listening(server: Server | ReturnType<typeof createTlsServer>): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  open.push(server);
  return (server.address() as AddressInfo).port;
}

/** Echoes the request, redirects, or acts as the path specifies. */
function serve(request: IncomingMessage, response: ServerResponse): void {
  const chunks: Uint8Array[] = [];
  request.on("data", (chunk: Uint8Array) => chunks.push(chunk));
  request.on("end", () => {
    const { method, url = "", headers } = request;
    const [, code, to] = /^\/redirect\/(\d+)(\/.*)$/.exec(url) ?? [];
    const hops = /^\/hops\/(\d+)$/.exec(url)?.[1];
    if (url === "/silent") return;
    if (code !== undefined) response.writeHead(Number(code), { location: to }).end("moved");
    else if (hops !== undefined && hops !== "0")
      response.writeHead(302, { location: `/hops/${Number(hops) - 1}` }).end();
    else if (url.startsWith("/elsewhere/"))
      response.writeHead(302, { location: `http://localhost:${url.slice("/elsewhere/".length)}/` }).end();
    else if (url === "/endless") {
      response.writeHead(200);
      response.write("begins");
    } else {
      const said = { method, url, headers, body: Buffer.concat(chunks).toString() };
      response.writeHead(url === "/busy" ? 429 : 200, url === "/busy" ? "Too Busy" : "Fine").end(JSON.stringify(said));
    }
  });
}

interface Said {
  method: string;
  url: string;
  headers: Record<string, string>;
  body: string;
}

const asked = (path: string, more: Partial<HttpProbeRequest> = {}): HttpProbeRequest => ({
  url: path.includes("://") ? path : plain + path,
  method: "GET",
  headers: [],
  body: "",
  followRedirects: true,
  tlsServerName: "",
  tlsSkipVerify: false,
  signal: new AbortController().signal,
  ...more,
});

/** Sends a request and reads the whole reply. */
async function ask(
  path: string,
  more: Partial<HttpProbeRequest> = {},
): Promise<{ status: number; reason: string; said: Said }> {
  const { status, reason, body } = await httpProbeBy({}).request(asked(path, more));
  const text = body === null ? "" : await new Response(body).text();
  return { status, reason, said: text.startsWith("{") ? (JSON.parse(text) as Said) : ({ body: text } as Said) };
}

test("HTTP check: a request keeps its Host, repeated headers and GET body", async () => {
  const headers: [string, string][] = [
    ["Host", "svc.test"],
    ["X-A", "1"],
    ["X-A", "2"],
    ["User-Agent", "Consul Health Check"],
  ];
  const { status, reason, said } = await ask("/path?q=1", { headers, body: "héllo" });
  assert.deepEqual([status, reason, said.method, said.url, said.body], [200, "Fine", "GET", "/path?q=1", "héllo"]);
  assert.equal(said.headers["host"], "svc.test");
  assert.equal(said.headers["x-a"], "1, 2");
  assert.equal(said.headers["user-agent"], "Consul Health Check");
  assert.equal(said.headers["content-length"], "6");
  assert.equal(said.headers["transfer-encoding"], undefined);
});

test("HTTP check: the server's status code and reason are returned unchanged", async () => {
  const { status, reason } = await ask("/busy", { method: "POST", body: "x" });
  assert.deepEqual([status, reason], [429, "Too Busy"]);
});

test("HTTP check: response headers are available before the body ends, and the reader may cancel", async () => {
  const { status, body } = await httpProbeBy({}).request(asked("/endless"));
  assert.equal(status, 200);
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  assert.equal(new TextDecoder().decode((await reader.read()).value), "begins");
  await reader.cancel();
});

test("an HTTP check follows redirects, and switches to a GET without a body where required", async () => {
  for (const [code, method, then, body] of [
    [301, "POST", "GET", ""],
    [302, "PUT", "GET", ""],
    [303, "POST", "GET", ""],
    [307, "POST", "POST", "b"],
    [308, "PUT", "PUT", "b"],
    [302, "HEAD", "HEAD", ""],
  ] as const) {
    const given = method === "HEAD" ? "" : "b";
    const { status, said } = await ask(`/redirect/${code}/there`, { method, body: given });
    assert.equal(status, 200, `${code} ${method}`);
    if (method !== "HEAD")
      assert.deepEqual([said.method, said.url, said.body], [then, "/there", body], `${code} ${method}`);
  }
});

test("HTTP check: the redirect itself is returned when redirects are disabled", async () => {
  const { status, said } = await ask("/redirect/302/there", { followRedirects: false });
  assert.deepEqual([status, said.body], [302, "moved"]);
});

test("an HTTP check follows nine redirects, and fails at the tenth", async () => {
  assert.equal((await ask("/hops/9")).status, 200);
  await assert.rejects(ask("/hops/10"), /stopped after 10 redirects/);
});

test("HTTP check: headers meant for one host are not sent to another after a redirect", async () => {
  const port = new URL(plain).port;
  const headers: [string, string][] = [
    ["Host", "svc.test"],
    ["Authorization", "Basic eA=="],
    ["X-Consul-Token", "secret"],
    ["X-Kept", "1"],
  ];
  const { said } = await ask(`/elsewhere/${port}`, { headers });
  assert.equal(said.headers["host"], `localhost:${port}`);
  assert.equal(said.headers["authorization"], undefined);
  assert.equal(said.headers["x-consul-token"], undefined);
  assert.equal(said.headers["x-kept"], "1");
});

test("HTTP check: a request that cannot be made is rejected with the reason", async () => {
  await assert.rejects(ask("http://127.0.0.1:1/"), /ECONNREFUSED|[Rr]efused|Unable to connect/);
  await assert.rejects(ask("ftp://127.0.0.1/"), /unsupported protocol scheme "ftp"/);
  await assert.rejects(ask("http://"), /Invalid URL/);
  await assert.rejects(ask("/", { headers: [["bad name", "x"]] }), Error);
});

test("HTTP check: a disconnect is an error before the response headers, and ends the body after them", async () => {
  const sockets = new Set<Socket>();
  const broken = createTcpServer((socket) => {
    sockets.add(socket);
    socket.once("data", (data) => {
      if (String(data).includes("GET /head")) socket.write("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf");
      setTimeout(() => socket.destroy(), 20);
    });
    socket.on("error", () => {});
  });
  await new Promise<void>((resolve) => broken.listen(0, "127.0.0.1", resolve));
  open.push(broken);
  const base = `http://127.0.0.1:${(broken.address() as AddressInfo).port}`;
  await assert.rejects(httpProbeBy({}).request(asked(`${base}/none`)));
  const { status, body } = await httpProbeBy({}).request(asked(`${base}/head`));
  assert.equal(status, 200);
  await assert.rejects(new Response(body).text());
});

test("HTTP check: a minimal response from a shell script is accepted, as in Go", async () => {
  const answers = [
    "HTTP/1.0 200 OK\n\nwell",
    "HTTP/1.1 200 OK\nContent-Type: text/plain\n\nwell",
    "HTTP/1.1 200 OK\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nwell\r\n0\r\n\r\n",
  ];
  const simple = createTcpServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.end(answers.shift() ?? ""));
  });
  await new Promise<void>((resolve) => simple.listen(0, "127.0.0.1", resolve));
  open.push(simple);
  while (answers.length > 0) {
    const { status, said } = await ask(`http://127.0.0.1:${(simple.address() as AddressInfo).port}/`);
    assert.deepEqual([status, said.body], [200, "well"]);
  }
});

test("HTTP check: an abort cancels a pending request or the reading of its response", async () => {
  const waiting = new AbortController();
  const request = httpProbeBy({}).request(asked("/silent", { signal: waiting.signal }));
  setTimeout(() => waiting.abort(), 20);
  await assert.rejects(request);
  const reading = new AbortController();
  const { body } = await httpProbeBy({}).request(asked("/endless", { signal: reading.signal }));
  setTimeout(() => reading.abort(), 20);
  await assert.rejects(new Response(body).text());
});

test("HTTP check: an untrusted certificate is refused unless the check skips verification", async () => {
  await assert.rejects(ask(secure), /self.?signed|certificate|UnknownIssuer|CERT/i);
  const { status, said } = await ask(secure, { tlsSkipVerify: true });
  assert.deepEqual([status, said.url], [200, "/"]);
});

test("HTTP check: the TLS server name comes from the check or the URL, never from Host", async () => {
  const names: (string | false | null)[] = [];
  const server = createTlsServer(certificate(), serve);
  server.on("secureConnection", (socket) =>
    names.push((socket as { servername?: string | false | null }).servername ?? null),
  );
  const port = await listening(server);
  const headers: [string, string][] = [["Host", "other.test"]];
  const skip = { tlsSkipVerify: true, headers };
  assert.equal((await ask(`https://localhost:${port}/`, { ...skip, tlsServerName: "svc.test" })).status, 200);
  const { said } = await ask(`https://localhost:${port}/`, skip);
  assert.equal(said.headers["host"], "other.test");
  assert.deepEqual(names, ["svc.test", "localhost"]);
});

test("HTTP check proxies: HTTP_PROXY, HTTPS_PROXY and NO_PROXY work as in Go, and localhost is not proxied", () => {
  const proxies = { HTTP_PROXY: "http://a:1", https_proxy: "b:2" };
  for (const [url, noProxy, expected] of [
    ["http://web.test/", "", "http://a:1"],
    ["https://web.test/", "", "http://b:2"],
    ["http://localhost/", "", ""],
    ["http://127.8.9.1:81/", "", ""],
    ["https://[::1]/", "", ""],
    ["http://web.test/", "*", ""],
    ["http://web.test/", "other.test, WEB.test", ""],
    ["http://a.web.test/", "web.test", ""],
    ["http://web.test/", ".web.test", "http://a:1"],
    ["http://a.web.test/", ".web.test", ""],
    ["http://web.test/", "*.web.test", "http://a:1"],
    ["http://a.web.test/", "*.web.test", ""],
    ["http://cobweb.test/", "web.test", "http://a:1"],
    ["http://web.test/", "web.test:81", "http://a:1"],
    ["http://web.test:81/", "web.test:81", ""],
    ["https://web.test/", "web.test:443", ""],
    ["http://10.0.0.1/", "10.0.0.1", ""],
    ["http://10.0.0.1/", "10.0.0.1:81", "http://a:1"],
    ["http://10.1.2.3/", "10.0.0.0/8", ""],
    ["http://11.1.2.3/", "10.0.0.0/8", "http://a:1"],
    ["http://[fd00::1]/", "[fd00::1]:80", ""],
    ["http://[fd00::1]/", "fd00::1", ""],
  ] as const)
    assert.equal(
      proxyFor(new URL(url), { ...proxies, NO_PROXY: noProxy })?.origin ?? "",
      expected,
      `${url} without "${noProxy}"`,
    );
  assert.equal(proxyFor(new URL("http://web.test"), {}), null);
  assert.throws(() => proxyFor(new URL("http://web.test"), { HTTP_PROXY: "socks5://a:1" }), /only http and https/);
  assert.throws(() => proxyFor(new URL("http://web.test"), { HTTP_PROXY: "http://a:b" }), /must be a proxy address/);
});

test("HTTP check proxies: plain requests are sent to the proxy, and TLS requests are tunnelled", async () => {
  const seen: string[] = [];
  const proxy = createServer((request, response) => {
    seen.push(`${request.method} ${request.url} ${request.headers["proxy-authorization"]}`);
    serve(request, response);
  });
  proxy.on("connect", (request: IncomingMessage, socket: Socket) => {
    seen.push(`${request.method} ${request.url} ${request.headers["proxy-authorization"]}`);
    socket.on("error", () => {});
    if (request.url === "closed.test:443") return socket.end("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    const server = connect(Number(new URL(secure).port), "127.0.0.1", () => {
      socket.write("HTTP/1.1 200 Connection established\r\n\r\n");
      server.pipe(socket).pipe(server);
    });
    server.on("error", () => socket.destroy());
  });
  const address = `http://user:p%40ss%@127.0.0.1:${await listening(proxy)}`;
  const probe = httpProbeBy({ HTTP_PROXY: address, HTTPS_PROXY: address });
  const basic = `Basic ${btoa("user:p@ss%")}`;
  const said = async (url: string): Promise<Said> => {
    const { body } = await probe.request(asked(url, { method: "POST", body: "b", tlsSkipVerify: true }));
    return JSON.parse(await new Response(body).text()) as Said;
  };
  const plainly = await said("http://web.test:81/a?b");
  assert.deepEqual(
    [plainly.url, plainly.headers["host"], plainly.body],
    ["http://web.test:81/a?b", "web.test:81", "b"],
  );
  const securely = await said("https://web.test/a?b");
  assert.deepEqual([securely.url, securely.headers["host"], securely.body], ["/a?b", "web.test", "b"]);
  assert.equal(securely.headers["proxy-authorization"], undefined);
  await assert.rejects(said("https://closed.test/"), /refused a tunnel to closed.test:443: 403/);
  await assert.rejects(probe.request(asked("https://web.test/")), /self.?signed|certificate|UnknownIssuer|CERT/i);
  assert.equal((await said(`${plain}/direct`)).url, "/direct");
  assert.deepEqual(seen, [
    `POST http://web.test:81/a?b ${basic}`,
    ...["web", "closed", "web"].map((name) => `CONNECT ${name}.test:443 ${basic}`),
  ]);
});

test("HTTP check: only a check is repeated in another spelling, and only if it fails", async () => {
  const seen: string[] = [];
  const server = createServer(({ url = "" }, response) => {
    seen.push(url);
    response.writeHead(url.endsWith("well") ? 200 : 503).end();
  });
  const base = `http://127.0.0.1:${await listening(server)}`;
  for (const [path, isCheck, status, sent] of [
    ["/ill", true, 503, ["/ill"]],
    ["/./well", true, 200, ["/./well"]],
    ["/./ill", true, 503, ["/./ill", "/ill"]],
    ["/./ill", false, 503, ["/ill"]],
  ] as const) {
    assert.equal((await ask(base + path, { isCheck })).status, status);
    assert.deepEqual(seen.splice(0), sent);
  }
});

test("HTTP check: a reply is read alike in pieces of one byte", async () => {
  const reply =
    "HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding:\r\n chunked\r\n\r\n2\r\nwe\r\n2\r\nll\r\n0\r\n\r\n";
  const reader = new ReplyReader(Readable.from(Array.from(Buffer.from(reply), (byte) => Buffer.of(byte))));
  const head = await reader.head();
  let body = "";
  for await (const piece of reader.body(head)) body += String(piece);
  assert.deepEqual([head.status, head.reason, body], [200, "OK", "well"]);
});
