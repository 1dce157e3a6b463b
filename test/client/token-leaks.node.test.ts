// The token goes to the agent alone: not to the target of a redirect, and not to the environment's proxy.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createClient } from "../../src/client/index.ts";
import { childEnvironment, runtimeCommand, RUNTIMES, startAgentProcess, toolCommand } from "../support/process.ts";

const CHILD = fileURLToPath(new URL("token-leaks-child.ts", import.meta.url));

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).on("connect", (request, socket) => listener(request, socket as never));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function bystander(t: TestContext): Promise<{ address: string; seen: unknown[] }> {
  const seen: unknown[] = [];
  const address = await serve(t, ({ url }, response) => void (seen.push(url), response.end()));
  return { address, seen };
}

const run = ([program, ...words]: string[], given: string[], env = {}) =>
  promisify(execFile)(program!, [...words, CHILD, ...given], {
    env: { ...childEnvironment(), DENO_NO_UPDATE_CHECK: "1", ...env },
    timeout: 60_000,
  });

for (const runtime of RUNTIMES) {
  test(`on ${runtime}, no request follows a redirect to another host`, async (t) => {
    const other = await bystander(t);
    const address = await serve(t, ({ url }, response) =>
      response.writeHead(307, { location: other.address + url }).end(),
    );
    await run(runtimeCommand(runtime), [address, "fails", "with commands"]).finally(() =>
      assert.deepEqual(other.seen, []),
    );
  });

  test(`on ${runtime}, no request for loopback goes to a proxy`, async (t) => {
    const proxy = await bystander(t);
    const agent = await startAgentProcess(toolCommand(runtime));
    t.after(() => agent.stop());
    const env = { no_proxy: "", NO_PROXY: "", NODE_USE_ENV_PROXY: "1" };
    const runs: Parameters<typeof run>[] = ["http_proxy", "ALL_PROXY"].map((name) => [
      runtimeCommand(runtime),
      [agent.base, "works", "with storage"],
      { ...env, http_proxy: "", HTTP_PROXY: "", [name]: proxy.address },
    ]);
    // Without the right to read the environment, the client cannot see the proxy that Deno uses.
    if (runtime === "deno")
      runs.push([
        [runtimeCommand(runtime)[0]!, "run", "--allow-net", "--allow-read"],
        [agent.base.replace("127.0.0.1", "localhost"), "works"],
        { ...env, http_proxy: proxy.address },
      ]);
    for (const each of runs) await run(...each).finally(() => assert.deepEqual(proxy.seen, []));
  });
}

test("a redirect is followed within the origin, and the error names any other", async () => {
  const get = async (address: string, location: string): Promise<string[]> => {
    const tokens: string[] = [];
    const fetch = async (_: string, { headers }: RequestInit): Promise<Response> =>
      tokens.push(new Headers(headers).get("x-consul-token")!) > 1
        ? Response.json("a")
        : Response.redirect(location, 308);
    await createClient({ address, fetch, token: "t" }).status.leader();
    return tokens;
  };
  assert.deepEqual(await get("https://a.test", "https://a.test/v1/status/leader"), ["t", "t"]);
  for (const to of ["http://a.test/", "https://a.test:1/", "https://b.a.test/"])
    await assert.rejects(get("https://a.test", `${to}?code=1`), {
      isStranger: true,
      message: `Get "https://a.test/v1/status/leader": a redirect to ${to} was not followed: if the agent is there, use that address`,
    });
});

test("a redirect up to HTTPS does not hide that a secret has travelled in plain text", async () => {
  const fetch = async (url: string): Promise<Response> =>
    url.startsWith("https:") ? Response.json("a") : Response.redirect(url.replace("http:", "https:"), 308);
  const address = "consul.example.com";
  const message = /was not followed: use an address with https:\/\/, and replace the secret/;
  for (const secret of [{ token: "t" }, { token: () => "t" }, { headers: { Authorization: "Bearer t" } }])
    await assert.rejects(createClient({ address, fetch, ...secret }).status.leader(), { message });
  const { status, transport } = createClient({ address, fetch, headers: {} });
  await assert.rejects(transport.write("POST", "acl/login", {}, {}, { BearerToken: "t" }), { message });
  assert.equal(await status.leader(), "a");
});

test("a client with a secret follows no redirect from HTTP, even within the origin", async (t) => {
  const seen: unknown[] = [];
  const address = await serve(t, ({ url }, response) => {
    seen.push(url);
    if (url === "/moved") response.end('"a"');
    else response.writeHead(307, { location: "/moved" }).end();
  });
  for (const secret of [{ token: "t" }, { headers: { Authorization: "Bearer t" } }])
    await assert.rejects(createClient({ address, ...secret }).status.leader(), /redirect to \/moved was not followed/);
  assert.deepEqual(seen, ["/v1/status/leader", "/v1/status/leader"]);
});

test("a path with two slashes in a row needs no redirect", async (t) => {
  const { address, seen } = await bystander(t);
  const { transport } = createClient({ address, token: "t" });
  await transport.send({ method: "PUT", path: "/agent//check/pass/a?note=http://b" });
  assert.deepEqual(seen, ["/v1/agent/check/pass/a?note=http://b"]);
});

test("a client without credentials follows a redirect to another host, but not with a login", async (t) => {
  const other = await bystander(t);
  const address = await serve(t, ({ url }, response) =>
    response.writeHead(307, { location: other.address + url }).end(),
  );
  const { transport } = createClient({ address });
  await transport.send({ method: "PUT", path: "agent/check/pass/a" });
  await assert.rejects(transport.write("POST", "acl/login", {}, {}, { BearerToken: "secret" }), /was not followed/);
  assert.deepEqual(other.seen, ["/v1/agent/check/pass/a"]);
});

test("a browser's hidden redirect is an outage, and no answer", async () => {
  const fetch = async () => Object.defineProperty(Response.error(), "type", { value: "opaqueredirect" });
  await assert.rejects(createClient({ fetch }).kv.get("a"), { isStranger: true, message: /redirect to another URL/ });
});
