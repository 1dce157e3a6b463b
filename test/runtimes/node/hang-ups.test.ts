// Each runtime's listeners tell a request that its client has left, even if it asks only afterwards.
import { test } from "node:test";
import { listenHttp, listenNodeHttp } from "../../../runtimes/node/http.ts";
import type { HttpRequest } from "../../../src/http/request.ts";
import { BEFORE_IDLE_MS } from "../../support/eventually.ts";
import { RawConnection, requestBytes } from "../../support/raw-http.ts";

const LISTENERS: Record<string, typeof listenNodeHttp> = {
  "the fast path": listenHttp,
  "node:http": listenNodeHttp,
};
if ("Deno" in globalThis) LISTENERS["Deno's listener"] = (await import("../../../runtimes/deno/http.ts")).listenHttp;

/** Agents on Bun do not use its node:http. */
const optionsFor = (name: string) => ({ timeout: BEFORE_IDLE_MS, skip: name === "node:http" && "Bun" in globalThis });

for (const [name, listen] of Object.entries(LISTENERS))
  test(`${name} reports a hang-up to those who listen before it and after it`, optionsFor(name), async () => {
    const arrived = Promise.withResolvers<{ request: HttpRequest; gone: Promise<void> }>();
    const listener = await listen(
      (request) => {
        arrived.resolve({ request, gone: new Promise((gone) => request.onGone(gone)) });
        return new Promise(() => {});
      },
      { address: "127.0.0.1", port: 0, connectionsPerClientMax: 0 },
    );
    try {
      const client = new RawConnection(listener.port);
      client.write(requestBytes("GET", "/a"));
      const { request, gone } = await arrived.promise;
      client.close();
      await gone;
      await new Promise<void>((late) => request.onGone(late));
    } finally {
      await listener.close();
    }
  });
