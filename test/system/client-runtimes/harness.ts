// A real agent behind a small proxy, which also serves a page, receives its report and acts as a service. The suite
// needs this in a browser or a Worker, which can only reach its own origin or the addresses that it is given.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { AgentProcess } from "../../support/process.ts";
import { startAgent } from "../../support/process.ts";

const here = fileURLToPath(new URL(".", import.meta.url));

/** Bundles the source text into one module, replacing Node's test modules with stand-ins. */
export async function bundle(program: string, more: { external?: string[] } = {}): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents: program, resolveDir: here, loader: "ts" },
    bundle: true,
    format: "esm",
    target: "es2022",
    // Tests are imported for their side effects.
    ignoreAnnotations: true,
    write: false,
    alias: { "node:test": `${here}tests.ts`, "node:assert/strict": `${here}assertions.ts` },
    ...more,
  });
  return outputFiles[0]?.text ?? "";
}

export interface Harness {
  /**
   * The proxy's URL. /v1/ goes to the agent, /up/hello is a service, and /peers/<address>/ reaches an agent's ports.
   */
  readonly base: string;
  readonly agent: AgentProcess;
  /** Resolves with the body of the first POST to /report. */
  readonly report: Promise<string>;
  close(): Promise<void>;
}

/**
 * @param pages extra files to serve, by path
 * @param config the agent's configuration keys
 */
export async function startHarness(
  pages: Record<string, { type: string; body: string }> = {},
  config: Record<string, unknown> = {},
): Promise<Harness> {
  const agent = await startAgent({ config });
  let reported: (text: string) => void = () => {};
  const report = new Promise<string>((resolve) => {
    reported = resolve;
  });
  const server = createServer(async (request, response) => {
    const path = request.url ?? "/";
    try {
      const page = pages[path];
      if (page !== undefined) return response.writeHead(200, { "content-type": page.type }).end(page.body);
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk as Buffer);
      const body = Buffer.concat(chunks);
      if (path === "/report") {
        reported(body.toString());
        return response.end();
      }
      if (path === "/up/hello") return response.end(`hello ${body.toString()}`);
      const peer = /^\/peers\/([^/]+)(\/.*)/.exec(path);
      if (peer !== null) {
        const answer = await fetch(`http://${peer[1]}${peer[2]}`, { method: "POST", body });
        return response.writeHead(answer.status).end(Buffer.from(await answer.arrayBuffer()));
      }
      const gone = new AbortController();
      response.once("close", () => gone.abort());
      const answer = await fetch(agent.base + path, {
        method: request.method ?? "GET",
        signal: gone.signal,
        ...(body.length === 0 ? {} : { body }),
      });
      const headers = Object.fromEntries([...answer.headers].filter(([name]) => /^(x-|content-type)/.test(name)));
      if (headers["content-type"] === "text/event-stream" && answer.body !== null) {
        response.writeHead(answer.status, headers);
        for await (const chunk of answer.body) response.write(chunk);
        return response.end();
      }
      return response.writeHead(answer.status, headers).end(Buffer.from(await answer.arrayBuffer()));
    } catch (error) {
      if (!response.headersSent) response.writeHead(502);
      return response.end(String(error));
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    base: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    agent,
    report,
    async close() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
      await agent.kill();
    },
  };
}
