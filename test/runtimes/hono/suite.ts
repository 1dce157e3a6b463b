// What the app in gateway.ts must do behind a real server. It is called with `node:http`, which unlike `fetch` sends any
// path and header, and decodes nothing.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request as send } from "node:http";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { brotliDecompressSync, gunzipSync, inflateSync } from "node:zlib";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { noise } from "../../support/noise.ts";
import { PLAIN_TEXT, type Services, startServices } from "./services.ts";

/** A server that runs the app. */
export interface Gateway {
  readonly port: number;
  close(): Promise<unknown>;
}

interface Asked {
  method?: string;
  headers?: Record<string, string>;
  body?: string | Buffer;
}
interface Echo {
  method: string;
  url: string;
  headers: IncomingHttpHeaders;
  body: string;
  hash: string;
}

const LARGE = noise(2 << 20);

/** Declares the tests. @param start starts the app with the agent's address */
export function proxySuite(where: string, start: (address: string) => Promise<Gateway>): void {
  const isWorkerd = where.endsWith("workerd");
  describe(`hono ${where}`, () => {
    let services: Services;
    let gateway: Gateway;
    before(async () => {
      services = await startServices();
      gateway = await start(services.address);
    });
    after(async () => {
      await gateway?.close();
      await services?.close();
    });

    const open = (path: string, { method, headers }: Asked = {}) => {
      const request = send({
        host: "127.0.0.1",
        port: gateway.port,
        path,
        method,
        headers,
        agent: false,
        timeout: HUNG_MS,
      });
      request.on("timeout", () => request.destroy(new Error(`${path}: no answer`))).on("error", () => {});
      const answered = once(request, "response").then(([response]) => response as IncomingMessage);
      return { request, answered };
    };
    const ask = async (path: string, asked: Asked = {}) => {
      const { request, answered } = open(path, asked);
      request.end(asked.body);
      const response = await answered;
      const bytes = await buffer(response);
      return { status: response.statusCode, headers: response.headers, bytes, text: bytes.toString() };
    };
    const echo = async (path: string, asked?: Asked): Promise<Echo> => {
      const { status, text } = await ask(path, asked);
      assert.equal(status, 200, `${path}: ${text}`);
      return JSON.parse(text) as Echo;
    };
    const arrivals = (path: string): number => services.arrived.filter((each) => each.endsWith(path)).length;

    test("the Hono middleware refreshes a followed key in the background, without blocking the handler", async () => {
      for (const value of ["on", "off"]) {
        await services.agent.client.kv.put("flag", value);
        await eventually(`the flag is ${value}`, async () => (await ask("/flag")).text === value);
      }
    });

    test("the Hono proxy appends the request's path and query to the base URL unchanged", async () => {
      for (const [path, arrives] of [
        ["/api/a/b?x=1&x=%2F+%20&y=../..", "/v2/a/b?x=1&x=%2F+%20&y=../.."],
        ["/api", "/v2/"],
        ["/api/a%2Fb/%C3%A9/100%25/", "/v2/a%2Fb/%C3%A9/100%25/"],
        ["/api/a..b/...", "/v2/a..b/..."],
        ["/api//example.invalid/x", "/v2//example.invalid/x"],
        ["/to/plain/@example.invalid/x", "/@example.invalid/x"],
        ["/whole/a?b", "/whole/a?b"],
      ] as const)
        assert.equal((await echo(path)).url, arrives);
    });

    test("Hono proxy: no path escapes the base URL", async () => {
      const climbs = [
        "../",
        "%2e%2e/",
        ".%2E/",
        "..%2f",
        "..%5C",
        "..\\",
        "..;/",
        "%252e%252e%252f",
        "a/../../",
        "..%00/",
      ];
      for (const climb of climbs) assert.match(String((await ask(`/api/${climb}secret`)).status), /^40[04]$/, climb);
      assert.equal(arrivals("secret"), 0);
    });

    test("Hono proxy: the service gets its own Host and forwarding headers, but no hop-by-hop header", async () => {
      const dropped = { "x-hop": "1", te: "trailers", "proxy-authorization": "a", "keep-alive": "timeout=1" };
      const forged = { forwarded: "for=a", "x-forwarded-for": "a", "x-forwarded-prefix": "/a" };
      const more = { connection: "close, X-Hop, x-forwarded-host", host: "shop.example", cookie: "a=1" };
      const { headers } = await echo("/api/", { headers: { ...dropped, ...forged, ...more } });
      assert.deepEqual(
        Object.keys({ ...dropped, ...forged }).filter((name) => name in headers),
        [],
      );
      assert.deepEqual(
        [headers.host, headers["x-forwarded-host"], headers["x-forwarded-proto"], headers.cookie],
        [services.host, "shop.example", "http", "a=1"],
      );
    });

    test("Hono proxy: the caller gets each cookie, the middleware's headers, and no hop-by-hop header", async () => {
      const { headers } = await ask("/api/headers");
      assert.deepEqual(headers["set-cookie"], ["a=1; Expires=Wed, 01 Jan 2031 00:00:00 GMT", "b=2"]);
      assert.deepEqual(
        [headers["x-kept"], headers["x-middleware"], headers["x-hop"], headers["proxy-authenticate"]],
        ["1", "kept", undefined, undefined],
      );
    });

    test("Hono proxy: status codes pass through, with or without a request body", async () => {
      for (const status of [204, 304, 401, 404, 500])
        for (const asked of [{}, { method: "HEAD" }, { method: "POST", body: "x" }])
          assert.equal((await ask(`/to/plain/status?value=${status}`, asked)).status, status);
    });

    test("Hono proxy: the service may refuse or redirect a streamed upload", async () => {
      const asked = { method: "POST", body: "x", headers: { "transfer-encoding": "chunked" } };
      for (const status of [204, 401]) assert.equal((await ask(`/api/status?value=${status}`, asked)).status, status);
      assert.equal((await ask("/api/headers", asked)).headers["set-cookie"]?.length, 2);
      assert.equal((await echo("/api/", { ...asked, method: "DELETE" })).body, "x");
      assert.equal((await ask(`/to/${await services.broken("refuses", true)}/`, asked)).status, 502);
      assert.equal((await ask("/api/redirect?value=/v2/a", asked)).headers.location, "/api/a");
    });

    test("the Hono proxy returns redirects to the caller, and rewrites locations within the service", async () => {
      for (const [route, sent, shown] of [
        ["/api", `http://${services.host}/v2/next?a=1#b`, "/api/next?a=1#b"],
        ["/api", "/v2/next", "/api/next"],
        ["/api", "next", "/api/next"],
        ["/api", "/v2next", "/v2next"],
        ["/api", "https://login.example/next", "https://login.example/next"],
        ["/to/plain", "/next", "/to/plain/next"],
      ] as const) {
        const { status, headers } = await ask(`${route}/redirect?value=${encodeURIComponent(sent)}`);
        assert.deepEqual([status, headers.location], [302, shown]);
      }
      assert.equal(arrivals("/next"), 0);
    });

    test("the Hono proxy keeps Content-Encoding correct when the service compresses a body unexpectedly", async () => {
      assert.equal(
        (await echo("/api/", { headers: { "accept-encoding": "gzip" } })).headers["accept-encoding"],
        // workerd replaces whatever a Worker asks for.
        isWorkerd ? "gzip" : "identity",
      );
      const decoders = { gzip: gunzipSync, br: brotliDecompressSync, deflate: inflateSync, other: Buffer.from };
      for (const coding of Object.keys(decoders)) {
        const { status, headers, bytes } = await ask(`/api/encoded?value=${coding}`);
        if (coding === "deflate" && status === 502) continue;
        assert.equal(
          decoders[(headers["content-encoding"] ?? "other") as "gzip"](bytes).toString(),
          PLAIN_TEXT,
          coding,
        );
      }
    });

    test("the Hono proxy forwards small, large and chunked bodies intact", async () => {
      const small = await echo("/api/", { method: "PATCH", body: "é" });
      assert.deepEqual([small.method, small.body, small.headers["content-length"]], ["PATCH", "é", "2"]);
      const hash = createHash("sha256").update(LARGE).digest("hex");
      for (const headers of [{}, { expect: "100-continue" }, { "transfer-encoding": "chunked" }])
        assert.equal((await echo("/api/", { method: "POST", body: LARGE, headers })).hash, hash);
    });

    test("the Hono proxy forwards a body that middleware has already read", async () => {
      const json = await echo("/read/json/", { method: "POST", body: '{"a": 1}' });
      assert.deepEqual([json.body, json.headers.authorization], ['{"a": 1}', "the gateway"]);
      const headers = { "content-type": "application/x-www-form-urlencoded" };
      const form = await echo("/read/formData/", { method: "POST", body: "a=1", headers });
      const read = new Response(form.body, { headers: { "content-type": form.headers["content-type"] as string } });
      assert.equal((await read.formData()).get("a"), "1");
    });

    test("the Hono proxy streams an upload to the service without buffering", async () => {
      const { request, answered } = open("/api/upload", { method: "POST" });
      request.write("first");
      await eventually("the upload has begun", () => arrivals("/upload") === 1);
      request.end("last");
      assert.equal((JSON.parse((await buffer(await answered)).toString()) as Echo).body, "firstlast");
    });

    test("the Hono proxy streams a reply to the caller without buffering", async () => {
      const { request, answered } = open("/api/drip");
      request.end();
      let text = "";
      for await (const chunk of await answered) if ((text += String(chunk)) === "first") services.release();
      assert.equal(text, "firstlast");
    });

    test("Hono proxy: a truncated reply does not look complete", async () => {
      // workerd ends a broken reply of unknown length as if it were whole, even in a Worker that only returns `fetch()`.
      for (const length of isWorkerd ? ["8"] : ["8", ""]) {
        const answer = await ask(`/api/cut?value=${length}`).catch(() => null);
        assert.ok(answer === null || answer.status === 502, `${answer?.text} looks complete`);
      }
    });

    const skip = isWorkerd && "a local workerd does not tell a Worker that its caller has left";
    test("Hono proxy: a caller's disconnect aborts the request to the service", { skip }, async () => {
      const { request, answered } = open("/api/hang?left");
      answered.catch(() => {});
      request.end();
      await eventually("the request has arrived", () => arrivals("/hang?left") === 1);
      request.destroy();
      await eventually("the service sees it end", () => services.left.includes("/v2/hang?left"));
    });

    test("Hono proxy: an idempotent request fails over from an instance that refuses, resets or is busy", async () => {
      for (const how of ["refuses", "resets", "busy"] as const)
        for (const asked of [{}, { method: "DELETE" }, { method: "PUT", body: "x" }]) {
          const name = await services.broken(how);
          assert.equal((await echo(`/to/${name}/${name}`, asked)).body, asked.body ?? "");
          assert.equal(arrivals(`/${name}`), how === "refuses" ? 1 : 2, name);
        }
    });

    test("the Hono proxy retries a POST on another instance only if the request was never delivered", async () => {
      const asked = { method: "POST", body: "x" };
      // workerd has one error for a refused and a lost connection.
      assert.equal((await ask(`/to/${await services.broken("refuses")}/`, asked)).status, isWorkerd ? 502 : 200);
      for (const [how, status] of [
        ["resets", 502],
        ["busy", 503],
      ] as const) {
        const name = await services.broken(how);
        assert.deepEqual([(await ask(`/to/${name}/${name}`, asked)).status, arrivals(`/${name}`)], [status, 1]);
      }
    });

    test("Hono proxy: a streamed body is never sent twice", async () => {
      const name = await services.broken("busy");
      const { status } = await ask(`/to/${name}/${name}`, { method: "PUT", body: LARGE });
      assert.deepEqual([status, arrivals(`/${name}`)], [503, 1]);
    });

    test("the Hono proxy has a distinct response for each failure, and reveals the cause only to onError", async () => {
      await ask("/errors");
      const name = await services.broken("refuses", true);
      for (const [path, status, text] of [
        ["/to/none/", 503, "none has no healthy instance\n"],
        ["/unknown/", 503, "the instances of plain could not be looked up\n"],
        [`/to/${name}/`, 502, `the request to ${name} failed\n`],
        ["/slow/hang", 504, "slow did not answer in time\n"],
      ] as const) {
        const answer = await ask(path);
        assert.deepEqual([answer.status, answer.text], [status, text]);
      }
      const errors = JSON.parse((await ask("/errors")).text) as string[];
      assert.equal(errors.length, 4);
      assert.match(errors[1] as string, /No path to datacenter/);
    });
  });
}
