// One run of one check against fakes of the platform, and against a real HTTP server.
import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { probe, type ProbeMeans, type ProbeOutcome } from "../../../src/agent/local/check-probe.ts";
import { boundedSpec } from "../../../src/check/defaults-and-limits.ts";
import type { CheckSpec } from "../../../src/check/spec.ts";
import type { ExecOptions, ExecResult, Http2Place, HttpProbeRequest } from "../../../src/platform.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { noTiming } from "../../support/check-timing.ts";
import { eventually } from "../../support/eventually.ts";
import { PAGE, pagedBody } from "../../support/paged-body.ts";
import { settle, VirtualTime } from "./local-fixture.ts";

const spec = (given: Record<string, unknown>): CheckSpec =>
  boundedSpec({ ...noTiming, intervalMs: 10_000, ...given } as unknown as CheckSpec, 0).spec;
const http = (more: Record<string, unknown> = {}): CheckSpec =>
  spec({
    kind: "http",
    url: "http://svc/health",
    method: "",
    headers: {},
    body: "",
    disableRedirects: false,
    tlsServerName: "",
    tlsSkipVerify: false,
    ...more,
  });
const tcp = (address: string, useTls = false): CheckSpec => spec({ kind: "tcp", address, useTls });
const grpc = (more: Record<string, unknown> = {}): CheckSpec =>
  spec({ kind: "grpc", address: "a:1", service: "", useTls: false, ...more });
const script = (more: Record<string, unknown> = {}): CheckSpec =>
  spec({ kind: "script", args: ["check", "me"], ...more });

type Fetch = (request: Request) => Promise<Response>;
const noFetch: Fetch = () => Promise.reject(new Error("no fetch here"));

class Bench {
  readonly time = new VirtualTime();
  readonly stop = new AbortController();
  outcome: ProbeOutcome | null = null;
  /** Starts a probe. `outcome` is set when it finishes. */
  start(given: CheckSpec, platform: Partial<ProbeMeans["platform"]>): this {
    const means = { platform: { fetch: noFetch, ...platform }, timers: this.time.timers };
    void probe(given, means, this.stop.signal).then((outcome) => (this.outcome = outcome));
    return this;
  }
}

async function run(given: CheckSpec, platform: Partial<ProbeMeans["platform"]>): Promise<ProbeOutcome> {
  const bench = new Bench();
  const means = { platform: { fetch: noFetch, ...platform }, timers: bench.time.timers };
  const outcome = await probe(given, means, bench.stop.signal);
  assert.equal(bench.time.timers.pending, 0, "no timer is left");
  return outcome;
}

const never = <T>(): Promise<T> => new Promise<T>(() => {});

test("HTTP check: a probe sends Consul's headers and the check's own headers, method and body", async () => {
  const seen: Request[] = [];
  const fetch: Fetch = async (request) => {
    seen.push(request);
    return new Response("ok", { status: 200, statusText: "OK" });
  };
  const plain = await run(http(), { fetch });
  assert.deepEqual(plain, {
    status: "passing",
    output: "HTTP GET http://svc/health: 200 OK Output: ok",
    bypass: false,
  });
  assert.deepEqual(
    ["user-agent", "accept", "connection"].map((name) => seen[0]?.headers.get(name)),
    ["Consul Health Check", "text/plain, text/*, */*", "close"],
  );
  assert.deepEqual([seen[0]?.method, seen[0]?.redirect], ["GET", "follow"]);
  await run(
    http({ method: "PUT", body: "x", headers: { accept: ["a/b"], "X-Two": ["1", "2"] }, disableRedirects: true }),
    { fetch },
  );
  const put = seen[1] as Request;
  assert.deepEqual(
    [put.method, put.redirect, put.headers.get("accept"), put.headers.get("x-two"), await put.text()],
    ["PUT", "manual", "a/b", "1, 2", "x"],
  );
});

test("HTTP check: 429 is a warning, and other error statuses are critical", async () => {
  assert.equal((await run(http(), { fetch: async () => new Response("", { status: 429 }) })).status, "warning");
  assert.equal((await run(http(), { fetch: async () => new Response("", { status: 500 }) })).status, "critical");
  assert.equal((await run(http(), { fetch: async () => new Response(null, { status: 204 }) })).status, "passing");
});

test("HTTP check: a long body is read to its end, which is kept", async () => {
  const page = pagedBody();
  const outcome = await run(http({ outputBytesMax: 25 }), { fetch: async () => new Response(page.body) });
  assert.equal(outcome.output.split("Output: ")[1], PAGE.slice(-25));
  assert.equal(await page.ending, "read");
});

for (const [bytes, chunksMax] of [
  [1, 70_000],
  [1 << 20, 70],
])
  test(`HTTP check: a flood in chunks of ${bytes} bytes passes, and is cancelled before the timeout`, async () => {
    const chunk = utf8("x".repeat(bytes));
    let pulled = 0;
    let cancelled = false;
    const body = new ReadableStream<Uint8Array>({
      pull(controller) {
        pulled += 1;
        controller.enqueue(chunk);
      },
      cancel: () => void (cancelled = true),
    });
    const bench = new Bench().start(http({ outputBytesMax: 25 }), { fetch: async () => new Response(body) });
    for (let ms = 0; ms < 9000 && bench.outcome === null; ms++) await bench.time.advance(1);
    assert.match(bench.outcome?.output ?? "", /200 OK Output: x{25}$/);
    assert.ok(cancelled && pulled < chunksMax, `${pulled} chunks of an endless body`);
  });

test("HTTP check: a body of many small chunks lets other work run", async () => {
  const body = new ReadableStream<Uint8Array>({ pull: (controller) => controller.enqueue(utf8("x")) });
  const bench = new Bench().start(http(), { fetch: async () => new Response(body) });
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(bench.outcome, null);
  bench.stop.abort();
  await settle();
  assert.equal(bench.time.timers.pending, 0);
});

test("HTTP check: a truncated body does not change the status", async () => {
  let first = true;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (first) controller.enqueue(utf8("half"));
      else controller.error(new Error("reset"));
      first = false;
    },
  });
  const outcome = await run(http(), { fetch: async () => new Response(body) });
  assert.match(outcome.output, / Output: half$/);
  assert.equal(outcome.status, "passing");
});

test("HTTP check: a timeout is critical, even if the platform ignores the abort", async () => {
  let signal: AbortSignal | undefined;
  const bench = new Bench().start(http({ timeoutMs: 1500 }), {
    fetch: (request) => {
      signal = request.signal;
      return never();
    },
  });
  await bench.time.advance(1499);
  assert.equal(bench.outcome, null);
  await bench.time.advance(1);
  assert.deepEqual(bench.outcome, {
    status: "critical",
    output: 'Get "http://svc/health": no answer within 1.5s',
    bypass: false,
  });
  assert.equal(signal?.aborted, true);
});

test("HTTP check: an endless body is read until the timeout", async () => {
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      controller.enqueue(utf8("slow"));
    },
  });
  const bench = new Bench().start(http(), { fetch: async () => new Response(body) });
  await bench.time.advance(9_999);
  assert.equal(bench.outcome, null);
  await bench.time.advance(1);
  const output = "HTTP GET http://svc/health: 200 OK Output: slow";
  assert.deepEqual(bench.outcome, { status: "passing", output, bypass: false });
});

test('HTTP check: the output shows the network error instead of "fetch failed"', async () => {
  const refused = new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED 127.0.0.1:1") });
  const outcome = await run(http({ method: "POST" }), { fetch: () => Promise.reject(refused) });
  assert.deepEqual(
    [outcome.status, outcome.output],
    ["critical", 'Post "http://svc/health": connect ECONNREFUSED 127.0.0.1:1'],
  );
  assert.equal((await run(http({ url: "nonsense" }), {})).status, "critical");
});

test("HTTP check: an abort ends the probe", async () => {
  const bench = new Bench().start(http(), { fetch: () => never() });
  await settle();
  bench.stop.abort();
  await settle();
  assert.equal(bench.outcome?.status, "critical");
  assert.equal(bench.time.timers.pending, 0);
});

const lacking: [string, Record<string, unknown>, string][] = [
  ["the Host header", { headers: { hOsT: ["a"] } }, "this runtime's fetch cannot set the Host header"],
  ["a body with GET", { body: "x" }, "this runtime's fetch cannot send a body with GET"],
  [
    "unverified certificates",
    { url: "https://svc/", tlsSkipVerify: true },
    "this runtime's fetch cannot skip the verification of certificates (tls_skip_verify)",
  ],
  [
    "a TLS server name",
    { url: "https://svc/", tlsServerName: "a" },
    "this runtime's fetch cannot set the name for TLS (tls_server_name)",
  ],
];
for (const [what, more, why] of lacking) {
  test(`an HTTP check with ${what} is refused on a platform that has only fetch`, async () => {
    const refused = await run(http(more), {});
    assert.equal(refused.status, "critical");
    assert.ok(refused.output.endsWith(why), refused.output);
    const asked: HttpProbeRequest[] = [];
    const better = {
      http: {
        request: async (request: HttpProbeRequest) => (asked.push(request), { status: 200, reason: "OK", body: null }),
      },
    };
    const done = await run(http({ disableRedirects: true, ...more }), better);
    assert.equal(done.status, "passing");
    const { url, body, tlsSkipVerify, tlsServerName } = http(more) as CheckSpec & { kind: "http" };
    assert.deepEqual(
      [asked[0]?.url, asked[0]?.body, asked[0]?.tlsSkipVerify, asked[0]?.tlsServerName, asked[0]?.followRedirects],
      [url, body, tlsSkipVerify, tlsServerName, false],
    );
  });
}

test("HTTP check: TLS settings are ignored for a plain HTTP URL", async () => {
  const outcome = await run(http({ tlsSkipVerify: true, tlsServerName: "a" }), { fetch: async () => new Response("") });
  assert.equal(outcome.status, "passing");
});

test("TCP check: a successful connection is passing, over IPv6 too", async () => {
  const asked: unknown[] = [];
  const connect = async (host: string, port: number, timeoutMs: number): Promise<void> => {
    asked.push([host, port, timeoutMs]);
  };
  assert.deepEqual(await run(tcp("10.0.0.1:80"), { tcp: { connect } }), {
    status: "passing",
    output: "TCP connect 10.0.0.1:80: Success",
    bypass: false,
  });
  assert.equal((await run(tcp("[::1]:80"), { tcp: { connect } })).output, "TCP connect [::1]:80: Success");
  assert.deepEqual(asked, [
    ["10.0.0.1", 80, 10_000],
    ["::1", 80, 10_000],
  ]);
});

test("TCP check: a failed connection is critical, with the reason", async () => {
  const refuse = { connect: () => Promise.reject(new Error("dial tcp a:1: connection refused")) };
  assert.deepEqual(await run(tcp("a:1"), { tcp: refuse }), {
    status: "critical",
    output: "dial tcp a:1: connection refused",
    bypass: false,
  });
  assert.equal((await run(tcp("a"), { tcp: refuse })).output, "dial tcp: address a: missing port in address");
  assert.match((await run(tcp("a:1"), {})).output, /this runtime has no sockets/);
  assert.equal(
    (await run(tcp("a:1", true), { tcp: { connect: async () => {} } })).output,
    "TCP+TLS connect a:1: Success",
  );
});

test("a TCP check times out even if the platform ignores the timeout", async () => {
  const bench = new Bench().start(tcp("a:1"), { tcp: { connect: () => never() } });
  await bench.time.advance(10_000);
  assert.equal(bench.outcome?.output, "dial tcp a:1: i/o timeout");
});

const ended = (exitCode: number | null, output = "", timedOut = false): ExecResult => ({
  exitCode,
  timedOut,
  output: utf8(output),
  outputTotal: output.length,
});
const scripts: [string, ExecResult, Partial<ProbeOutcome>][] = [
  ["exit code 0", ended(0, "fine"), { status: "passing", output: "fine", bypass: false }],
  ["exit code 1", ended(1, "hm"), { status: "warning", output: "hm", bypass: false }],
  ["exit code 2", ended(2, "bad"), { status: "critical", output: "bad", bypass: false }],
  ["killed", ended(null), { status: "critical", output: "", bypass: false }],
  [
    "timed out",
    ended(null, "half", true),
    { status: "critical", output: "Timed out (30s) running check\n\nhalf", bypass: true },
  ],
  [
    "a long output",
    { ...ended(0, "tail"), outputTotal: 99 },
    { status: "passing", output: "Captured 4 of 99 bytes\n...\ntail" },
  ],
];
for (const [what, result, wanted] of scripts) {
  test(`a script check reports the right status and output (${what})`, async () => {
    let asked: [readonly string[], ExecOptions] | null = null;
    const exec = {
      run: async (args: readonly string[], options: ExecOptions): Promise<ExecResult> => {
        asked = [args, options];
        return result;
      },
    };
    const outcome = await run(script(), { exec });
    assert.deepEqual(outcome, { ...outcome, ...wanted });
    const [args, options] = asked as unknown as [string[], ExecOptions];
    assert.deepEqual([args, options.timeoutMs, options.outputBytes], [["check", "me"], 30_000, 4096]);
  });
}

test("a script check that cannot start turns critical immediately, bypassing the thresholds", async () => {
  const exec = { run: () => Promise.reject(new Error("executable file not found in $PATH")) };
  assert.deepEqual(await run(script(), { exec }), {
    status: "critical",
    output: "executable file not found in $PATH",
    bypass: true,
  });
  const none = await run(script(), {});
  assert.match(none.output, /this runtime does not run programs/);
  assert.equal(none.bypass, true);
});

test("gRPC check: the status follows the server's answer for the requested service", async () => {
  const asked: unknown[] = [];
  const http2 = {
    ping: () => never<void>(),
    post: async ({ address, tls }: Http2Place, path: string, _headers: object, body: Uint8Array) => {
      asked.push([address, tls === null, path, body.toHex()]);
      return { headers: { ":status": "200", "grpc-status": "0" }, body: Uint8Array.of(0, 0, 0, 0, 2, 8, 1) };
    },
  };
  assert.deepEqual(await run(grpc({ service: "db" }), { http2 }), {
    status: "passing",
    output: "gRPC check a:1/db: success",
    bypass: false,
  });
  await run(grpc({ useTls: true }), { http2 });
  const path = "/grpc.health.v1.Health/Check";
  assert.deepEqual(asked, [
    ["a:1", true, path, "00000000040a026462"],
    ["a:1", false, path, "0000000000"],
  ]);
});

test("gRPC and h2ping checks are critical on a timeout, and on a runtime without HTTP/2", async () => {
  const http2 = { ping: () => never<void>(), post: () => never<never>() };
  for (const [given, name] of [
    [grpc(), "grpc"],
    [spec({ kind: "h2ping", address: "a:1", useTls: true }), "h2ping"],
  ] as const) {
    const bench = new Bench().start(given, { http2 });
    await bench.time.advance(10_000);
    const output = `${name} check a:1: no answer within 10s`;
    assert.deepEqual(bench.outcome, { status: "critical", output, bypass: false });
    assert.match((await run(given, {})).output, /this runtime has no HTTP\/2/);
  }
  assert.equal((await run(grpc({ address: "a" }), { http2 })).output, "grpc check a: missing port in address");
});

test("HTTP check: a probe works against a real server", async () => {
  const seen: IncomingMessage[] = [];
  const server = createServer((request: IncomingMessage, response: ServerResponse) => {
    seen.push(request);
    if (request.url === "/away") response.writeHead(302, { location: "/ok" }).end();
    else if (request.url === "/busy") response.writeHead(429).end("slow down");
    else if (request.url === "/endless") {
      response.writeHead(200);
      const more = (): void => {
        while (!response.destroyed && response.write("x".repeat(10_000)));
        if (!response.destroyed) response.once("drain", more);
      };
      more();
    } else response.writeHead(200, { "content-type": "text/plain" }).end("healthy");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const real = { fetch: (request: Request) => fetch(request) };
  try {
    const ok = await run(http({ url: `${base}/ok`, headers: { "X-Check": ["1"] } }), real);
    assert.deepEqual([ok.status, ok.output], ["passing", `HTTP GET ${base}/ok: 200 OK Output: healthy`]);
    assert.deepEqual(
      [seen[0]?.headers["user-agent"], seen[0]?.headers["x-check"], seen[0]?.headers["connection"]],
      ["Consul Health Check", "1", "close"],
    );
    assert.equal((await run(http({ url: `${base}/busy` }), real)).status, "warning");
    assert.equal((await run(http({ url: `${base}/away` }), real)).status, "passing");
    assert.equal((await run(http({ url: `${base}/away`, disableRedirects: true }), real)).status, "critical");
    const endless = new Bench().start(http({ url: `${base}/endless` }), real);
    await eventually("the endless body is given up", async () => {
      await endless.time.advance(1);
      return endless.outcome !== null;
    });
    assert.equal(endless.outcome?.output.length, `HTTP GET ${base}/endless: 200 OK Output: `.length + 4096);
    const put = await run(http({ url: `${base}/ok`, method: "PUT", body: "ping" }), real);
    assert.equal(put.status, "passing");
    assert.equal(seen.at(-1)?.headers["content-length"], "4");
  } finally {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
  const gone = await run(http({ url: `${base}/ok` }), real);
  assert.equal(gone.status, "critical");
  assert.ok(gone.output.startsWith(`Get "${base}/ok": `), gone.output);
});

test("check output never shows a password, for any check type", async () => {
  const answers = { http: { request: async () => ({ status: 200, reason: "OK", body: null }) } };
  const outputOf = async (given: CheckSpec, platform = {}) => (await run(given, platform)).output;
  assert.equal(
    await outputOf(http({ url: "http://me:hush@svc/a@b" }), answers),
    "HTTP GET http://me:***@svc/a@b: 200 OK Output: ",
  );
  for (const url of ["http://svc:80/a@b", "http://[::1]/a@b"])
    assert.equal(await outputOf(http({ url }), answers), `HTTP GET ${url}: 200 OK Output: `);
  const printed = utf8("cannot reach postgres://me:hush@db/app");
  const exec = { run: async () => ({ exitCode: 2, output: printed, outputTotal: printed.length, timedOut: false }) };
  const outputs = [
    await outputOf(script(), { exec }),
    await outputOf(tcp("redis://me:hush@db:6379"), { tcp: {} }),
    await outputOf(grpc({ address: "me:hush@a:1" })),
    await outputOf(grpc({ kind: "h2ping", address: "me:hush@a:1" })),
  ];
  // The runtime's own errors quote these.
  for (const login of ["me:hush", "hush", "me:p@hush", "me:p/hush", 'me:p" \\hush', "me:é$&hush"])
    for (const platform of [answers, {}]) outputs.push(await outputOf(http({ url: `http://${login}@svc/` }), platform));
  for (const output of outputs) assert.ok(output.includes("***@") && !output.includes("hush"), output);
});

test("check output shows no query value, also if the reply or an error quotes it", async () => {
  const outputOf = async (url: string, body: string) => {
    const request = async () => ({ status: 404, reason: "", body: new Response(body).body });
    return (await run(http({ url }), { http: { request } })).output;
  };
  assert.equal(
    await outputOf("http://svc/up?full&k=1&to=a:b@c", "1 of 1 failed: GET /up?k=1&amp;to=b."),
    "HTTP GET http://svc/up?full&k=***&to=***: 404 Not Found Output: 1 of 1 failed: GET /up?k=***&amp;to=***.",
  );
  const printed = utf8("curl: (22) https://other/up?sig=hush returned 403");
  const exec = { run: async () => ({ exitCode: 2, output: printed, outputTotal: printed.length, timedOut: false }) };
  const outputs = [(await run(script(), { exec })).output];
  for (const query of ["k=hush-hush", "k=hush%2Fhush", 'k=a "hush\\ hush', "k=é$&j=hush", "hush-hush-hush-hush"]) {
    const value = query.replace("k=", "");
    const body = [`/login?next=${encodeURIComponent(`/?${query}`)}`, `bad key ${decodeURIComponent(value)}`];
    outputs.push(await outputOf(`http://svc/?${query}`, body.join("\n")));
    for (const host of ["127.0.0.1:1", "[bad"]) {
      const fetch = async ({ url }: Request) => Promise.reject(new Error(`cannot send a request to (${url})`));
      outputs.push((await run(http({ url: `http://${host}/?${query}` }), { fetch })).output);
    }
  }
  for (const output of outputs) assert.ok(output.includes("***") && !output.includes("hush"), output);
});

for (const given of [http(), tcp("a:1"), grpc(), grpc({ kind: "h2ping" })]) {
  test(`${given.kind} check: the agent's stall does not count, and a service that hangs still fails`, async () => {
    const platform = { fetch: never, tcp: { connect: never }, http2: { ping: never, post: never } };
    const bench = new Bench().start(given, platform);
    await bench.time.stall(60_000);
    await bench.time.advance(9000);
    assert.equal(bench.outcome === null, true);
    await bench.time.advance(1000);
    assert.match(bench.outcome!.output, /no answer within 10s|i\/o timeout/);
  });
}
