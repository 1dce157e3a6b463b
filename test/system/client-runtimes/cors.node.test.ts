// Tests CORS: the client runs in a browser page and calls agents at other origins, without a proxy.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { listen } from "../../../runtimes/node/sockets/open-port.ts";
import { type AgentProcess, RUNTIMES, startAgent } from "../../support/process.ts";
import { findChromium, page, reporting, visit } from "./chromium.ts";
import { bundle } from "./harness.ts";

const browser = await findChromium();

test(
  "a Chromium page can use the client only with agents that allow its origin",
  { skip: browser === null && "there is no Chromium here: apt-get install chromium" },
  async () => {
    let pages: ReturnType<typeof page> = {};
    let reported: (text: string) => void = () => {};
    const report = new Promise<string>((resolve) => (reported = resolve));
    const server = createServer(async (request, response) => {
      const found = pages[request.url ?? ""];
      if (found !== undefined) return response.writeHead(200, { "content-type": found.type }).end(found.body);
      const chunks = await request.toArray();
      if (request.url === "/report") reported(Buffer.concat(chunks as Buffer[]).toString());
      return response.end();
    });
    const origin = `http://127.0.0.1:${(await listen(server, { address: "127.0.0.1", port: 0 })).port}`;
    const agents: AgentProcess[] = [];
    const agentOf = async (runtime: (typeof RUNTIMES)[number], allowed: string): Promise<string> => {
      const config = { http_config: { response_headers: { "Access-Control-Allow-Origin": allowed } } };
      const agent = await startAgent({ runtime, config });
      agents.push(agent);
      return agent.base;
    };
    try {
      const allowing: string[] = [];
      for (const runtime of RUNTIMES) allowing.push(await agentOf(runtime, origin));
      const other = await agentOf("node", "http://other.example");
      const script = await bundle(`
        import { createClient, text } from "../../../src/client/index.ts";
        ${reporting}
        const use = async (address: string) => {
          // A token makes a browser ask before each request whether it may send it.
          await using consul = createClient({ address, token: "t", headers: { "X-Trace": "1" } });
          const written = await consul.kv.put("page/a", "one");
          const followed = consul.kv.follow("page/a", text, { background: true });
          const { value } = await followed.ready();
          const { index } = await consul.kv.get("page/a");
          const waiting = consul.kv.get("page/a", { index, wait: "30s" });
          const moved = await fetch(address + "/v1/kv/page//a", { method: "PUT", body: "two" });
          return [written, value, index > 0, (await waiting).index > index, await moved.text(), await consul.kv.delete("page/a")];
        };
        const all = ${JSON.stringify([...allowing, other])}.map((address) => use(address).catch((error) => error.name));
        void Promise.all(all).then(report);`);
      pages = page(script);
      const worked = [true, "one", true, true, "true", true];
      const seen = (await visit(browser as string, { base: origin, report })) as unknown[][];
      const trimmed = seen.map((one) =>
        Array.isArray(one) ? one.map((part) => (part === "true\n" ? "true" : part)) : one,
      );
      assert.deepEqual(trimmed, [...allowing.map(() => worked), "ClientError"]);
      assert.equal(
        (await (agents.at(-1) as AgentProcess).send("GET", "/v1/kv/page/a")).status,
        404,
        "nothing is written",
      );
    } finally {
      server.closeAllConnections();
      server.close();
      await Promise.all(agents.map((agent) => agent.terminate()));
    }
  },
);
