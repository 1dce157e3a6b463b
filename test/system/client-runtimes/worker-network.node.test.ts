// A binding of workerd as the client's `network`. Unlike a function, it follows redirects unless it is told not to.
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertV4MiniflareOptions, Miniflare, type Request as WorkerRequest } from "miniflare";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { bundle } from "./harness.ts";

const APP = `import { createClient } from "../../../src/client/index.ts";
  export default {
    fetch: (request, env) =>
      createClient({ fetch: env.CONSUL, network: env.MACHINES, clock: { random: () => 0 } })
        .discover("api")
        .fetch(request, { redirect: "follow" }),
  };`;
/** It answers for every address, and calls none. */
const MACHINES = `const calls = [];
  export default {
    async fetch(request) {
      const { host, pathname } = new URL(request.url);
      calls.push([request.method, host + pathname, await request.text()].join(" "));
      if (host === "10.0.0.1") throw new Error("ProxyError: connection_refused");
      const location = pathname === "/old" ? "/new" : "http://elsewhere.invalid/";
      return Response.json(calls, { status: 307, headers: { location } });
    },
  };`;

test("in workerd, a POST passes over a refusing instance, and follows redirects only within the next one", async (t) => {
  await using agent = await startTestAgent();
  for (const Address of ["10.0.0.1", "10.0.0.2"])
    await agent.client.agent.registerService({ Name: "api", ID: Address, Address, Port: 80 });
  const CONSUL = ({ url }: WorkerRequest): Promise<Response> => agent.fetch(url, {});
  const common = { modules: true, compatibilityDate: "2026-04-01", outboundService: "machines" };
  const serviceBindings = { CONSUL: CONSUL as never, MACHINES: "machines" };
  const workers = [
    { ...common, name: "app", script: await bundle(APP), serviceBindings },
    { ...common, name: "machines", script: MACHINES },
  ];
  const worker = new Miniflare(convertV4MiniflareOptions({ cf: false, workers }));
  t.after(() => worker.dispose());

  const response = await worker.dispatchFetch("http://app/old", { method: "POST", body: "order", redirect: "manual" });
  assert.equal(response.headers.get("location"), "http://elsewhere.invalid/");
  assert.deepEqual(await response.json(), [
    "POST 10.0.0.1/old order",
    "POST 10.0.0.2/old order",
    "POST 10.0.0.2/new order",
  ]);
});
