// The command line's connection to an agent, directly or through a proxy. Passes on Node, Bun and Deno.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { listen } from "../../../../runtimes/node/sockets/open-port.ts";
import { UNREF } from "../../../../src/client/call-fetch.ts";

const server = createServer((request, response) => {
  const [, status, location = ""] = /^\/(\d{3})\/(.*)$/.exec(request.url ?? "") ?? [];
  if (status !== undefined) {
    response.writeHead(Number(status), { Location: decodeURIComponent(location) }).end("elsewhere");
    return;
  }
  let body = "";
  request.on("data", (chunk: Buffer) => (body += chunk.toString()));
  request.on("end", () => response.end([request.method, request.url, request.headers["x-given"], body].join()));
});
let base = "";
before(async () => {
  base = `http://127.0.0.1:${(await listen(server, { address: "127.0.0.1", port: 0 })).port}`;
});
after(() => server.close());

const fetch = cliFetch({});
const asked = { method: "PUT", body: "value", headers: { "X-Given": "t" } };

for (const status of [301, 302, 307, 308])
  test(`CLI fetch: a ${status} redirect keeps the method, headers and body`, async () => {
    const answer = await fetch(`${base}/${status}/${encodeURIComponent("/a?b=c")}`, asked);
    assert.deepEqual([answer.status, await answer.text()], [200, "PUT,/a?b=c,t,value"]);
  });

test("CLI fetch: a request with a token follows no redirect from HTTP", async () => {
  const answer = await fetch(`${base}/307/%2Fa`, { headers: { "X-Consul-Token": "t" } });
  assert.deepEqual([answer.status, await answer.text()], [307, "elsewhere"]);
});

test("CLI fetch: cross-origin, streamed and endless redirects are returned, not followed", async () => {
  const elsewhere = await fetch(`${base}/307/${encodeURIComponent("http://127.0.0.1:1/a")}`, asked);
  assert.deepEqual([elsewhere.status, await elsewhere.text()], [307, "elsewhere"]);
  const streamed = await fetch(`${base}/307/a`, { ...asked, body: new Blob(["value"]).stream() });
  assert.deepEqual([streamed.status, await streamed.text()], [307, "elsewhere"]);
  const round = await fetch(`${base}/307/`, asked);
  assert.deepEqual([round.status, await round.text()], [307, "elsewhere"]);
});

test("CLI fetch: a watch gets its socket, and so knows that it keeps no process alive", async () => {
  const seen: string[] = [];
  const answer = await fetch(`${base}/a`, { [UNREF]: (socket) => seen.push(typeof socket.unref) } as RequestInit);
  await answer.text();
  assert.deepEqual(seen, ["function"]);
});

test("CLI fetch: the light stand-ins have the members of Response and Headers that the client does not use", async () => {
  const light = fetch.light!;
  const headers = new light.Headers([["X-Given", "t"]]);
  headers.append("x-given", "u");
  headers.set("Other", "v");
  headers.delete("other");
  assert.deepEqual([...headers], [["x-given", "t, u"]]);
  const answer = await light.fetch(`${base}/a`, { ...asked, headers });
  assert.equal(answer.bodyUsed, false);
  assert.equal(new TextDecoder().decode(await answer.clone().bytes()), "PUT,/a,t, u,value");
  assert.equal(await answer.text(), "PUT,/a,t, u,value");
  assert.equal(answer.bodyUsed, true);
});
