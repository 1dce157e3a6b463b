// The result of a gateway call for each possible outcome of its HTTP request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Timers } from "../../../src/host/timers.ts";
import { GatewayPeers } from "../../../src/rpc/wire/gateway-outgoing.ts";
import { Link } from "../../../src/rpc/link/link.ts";
import { TrackedCall } from "../../../src/rpc/link/liveness.ts";
import type { ErrorCode } from "../../../src/types/error.ts";

const EDGE = "https://edge.example";

function make(fetch: (request: Request) => Promise<Response>) {
  const clock = { now: 0 };
  const timers = new Timers({ now: () => clock.now, wakeAt: () => {} });
  const others: string[] = [];
  const peers = new GatewayPeers({
    others: {
      call: (address) => {
        others.push(address);
        return Promise.resolve(Uint8Array.of(9));
      },
    },
    fetch,
    timers,
    token: (address) => (address === EDGE ? "secret" : null),
  });
  return { peers, clock, timers, others };
}

const call = (peers: GatewayPeers): Promise<Uint8Array> => peers.call(EDGE, "/rpc/1/ping", Uint8Array.of(1, 2), 1000);

test("gateway transport: a call is a POST with the token, and other addresses bypass the gateway", async () => {
  const seen: Request[] = [];
  const { peers, others, timers } = make(async (request) => {
    seen.push(request.clone());
    return new Response(Uint8Array.of(3, ...new Uint8Array(await request.arrayBuffer())));
  });
  assert.deepEqual(await call(peers), Uint8Array.of(3, 1, 2));
  const [request] = seen;
  assert.equal(request?.url, `${EDGE}/rpc/1/ping`);
  assert.equal(request?.method, "POST");
  assert.equal(request?.headers.get("authorization"), "Bearer secret");
  assert.deepEqual(await peers.call("10.0.0.1:8300", "/p", Uint8Array.of(), 1000), Uint8Array.of(9));
  // An address that is not configured gets neither a token nor an HTTP request.
  await peers.call("https://other.example", "/p", Uint8Array.of(), 1000);
  assert.deepEqual(others, ["10.0.0.1:8300", "https://other.example"]);
  assert.equal(timers.pending, 0);
});

test("gateway transport: a witness that is not configured gets no call, and the error names the block", async () => {
  const { peers, others } = make(() => assert.fail("it was fetched"));
  await assert.rejects(peers.call("https://other.example/witness/dc1", "/p", Uint8Array.of(), 1000), {
    code: "unreachable",
    message: /needs a witness block/,
  });
  assert.deepEqual(others, []);
});

test("gateway transport: a reply needs no web stream, which a platform's own fetch may lack", async () => {
  for (const body of [undefined, {}]) {
    const reply = {
      ok: true,
      status: 200,
      headers: new Headers(),
      body,
      arrayBuffer: async () => Uint8Array.of(7).buffer,
    };
    assert.deepEqual(await call(make(async () => reply as Response).peers), Uint8Array.of(7));
  }
});

test("gateway transport: a reply may take any time while it keeps arriving, and fails once it stops", async () => {
  for (const ends of [true, false]) {
    let body: ReadableStreamDefaultController<Uint8Array>;
    const { peers, clock, timers } = make(
      async () => new Response(new ReadableStream({ start: (c) => void (body = c) })),
    );
    const pass = (ms: number): void => {
      clock.now += ms;
      timers.wake();
    };
    const tracker = new TrackedCall(new Link(() => timers.now), timers, { kind: "bulk", workMs: 1000 }, 2);
    const reply = peers.call(EDGE, "/rpc/1/forward", Uint8Array.of(1, 2), 1000, undefined, undefined, tracker);
    const outcome = reply.then(
      ({ length }) => length,
      ({ code }) => code,
    );
    for (let step = 0; step < 40; step++) {
      await setImmediate();
      body!.enqueue(new Uint8Array(10_000));
      await setImmediate();
      pass(500);
    }
    if (ends) body!.close();
    else for (const ms of [600, 100]) pass(ms);
    assert.equal(await outcome, ends ? 400_000 : "timeout");
  }
});

test("gateway transport: an error says whether the request may have arrived", async () => {
  const failing = (cause: Record<string, unknown>, message = ""): Error =>
    new TypeError("fetch failed", { cause: Object.assign(new Error(message), cause) });
  const cases: readonly [answer: Error | number, code: ErrorCode, says: RegExp][] = [
    [failing({ code: "ECONNREFUSED" }), "unreachable", /ECONNREFUSED/],
    [failing({ code: "UND_ERR_CONNECT_TIMEOUT" }), "unreachable", /CONNECT_TIMEOUT/],
    [failing({ code: "ENOTFOUND" }, "getaddrinfo ENOTFOUND edge.example"), "unreachable", /getaddrinfo/],
    [
      failing({ code: "DEPTH_ZERO_SELF_SIGNED_CERT" }, "self-signed certificate"),
      "unreachable",
      /self-signed.*: its certificate authority is not trusted/,
    ],
    [failing({ code: "ECONNRESET" }), "outcome-unknown", /ECONNRESET/],
    [failing({ code: "UND_ERR_SOCKET" }, "other side closed"), "outcome-unknown", /other side closed/],
    [401, "unreachable", /401: its gateway_token must match the token in this agent's remote_datacenters/],
    [403, "unreachable", /must match the token/],
    [404, "unreachable", /404: this address is not a datacenter's gateway/],
    [302, "unreachable", /this address is not a datacenter's gateway/],
    [
      failing(
        { code: "ERR_SSL_WRONG_VERSION_NUMBER" },
        "40CD:error:0A00010B:SSL routines:tls_validate_record_header:wrong version number:../deps/openssl/tlsany_meth.c:77:\n",
      ),
      "unreachable",
      /^https:..edge.example: fetch failed: wrong version number: ERR_SSL_WRONG_VERSION_NUMBER: this address does not use TLS$/,
    ],
    [502, "outcome-unknown", /502: the gateway behind the proxy does not answer/],
    [521, "unreachable", /521: the server refused Cloudflare's connection/],
    [523, "unreachable", /523: Cloudflare has no route/],
    [525, "unreachable", /525: Cloudflare's TLS handshake/],
    [526, "unreachable", /526: Cloudflare does not trust the server's certificate/],
    [522, "outcome-unknown", /522/],
    [524, "outcome-unknown", /524/],
    [new Error("Too many subrequests."), "unreachable", /subrequests/],
    [503, "outcome-unknown", /503/],
  ];
  for (const [answer, code, says] of cases) {
    const { peers } = make(() =>
      answer instanceof Error ? Promise.reject(answer) : Promise.resolve(new Response(null, { status: answer })),
    );
    await assert.rejects(call(peers), (error: Error & { code?: string }) => {
      assert.equal(error.code, code, error.message);
      assert.match(error.message, says);
      assert.ok(!error.message.includes("secret"));
      return true;
    });
  }
});

test("gateway transport: a call that times out fails, and its request is aborted", async () => {
  let aborted = false;
  const { peers, clock, timers } = make(
    (request) =>
      new Promise((_, reject) => {
        request.signal.addEventListener("abort", () => {
          aborted = true;
          reject(new TypeError("aborted"));
        });
      }),
  );
  const answer = call(peers);
  clock.now = 1001;
  timers.wake();
  await assert.rejects(answer, { code: "timeout", message: /no answer in time/ });
  assert.ok(aborted);
});

test("gateway transport: a call times out even if its request ignores the abort", async () => {
  const { peers, clock, timers } = make(() => new Promise(() => {}));
  const answer = call(peers);
  clock.now = 1001;
  timers.wake();
  await assert.rejects(answer, { code: "timeout", message: /no answer in time/ });
});

test("gateway transport: the error of a call to a witness names a quota that is used up", async () => {
  const address = `${EDGE}/witness/dc1`;
  const failing = (status: number, body: string, type: string): Promise<Uint8Array> => {
    const fetch = async () => new Response(body, { status, headers: { "Content-Type": type } });
    const { peers: others, timers } = make(fetch);
    return new GatewayPeers({ others, fetch, timers, token: () => "t" }).call(address, "/p", Uint8Array.of(), 1000);
  };
  await assert.rejects(failing(429, "<h1>Error <b>1027</b></h1>", "text/html"), /daily quota of Worker requests/);
  await assert.rejects(
    failing(503, "The quota of rows is used up\n", "text/plain"),
    /503: The quota of rows is used up$/,
  );
  await assert.rejects(failing(502, "<h1>Bad gateway</h1>", "text/html"), /502: the gateway behind the proxy/);
});
