// What a page in Chromium can do once its own name leads to the agent's address. Run as a program in a network
// namespace, it prints that for an agent that sees the browser at its default gateway, as in a container.
import { type Browser, chromium } from "playwright-core";
import { startAgent } from "../support/process.ts";
import { findChromium } from "../system/client-runtimes/chromium.ts";

/** The default gateway in that namespace. */
export const GATEWAY = "10.9.0.1";

/** Starts a Chromium in which every name leads to this address. */
export async function browserAt(address: string): Promise<Browser> {
  const args = [`--host-resolver-rules=MAP * ${address}`, "--no-proxy-server"];
  return chromium.launch({ executablePath: (await findChromium())!, args });
}

/** The attempts of a page at this origin that were not refused. The key `a` must exist. */
export async function whatPasses(browser: Browser, origin: string): Promise<string[]> {
  const page = await browser.newPage();
  // Even a refusal is a document of that origin, like the one that the attacker served before the name moved.
  await page.goto(`${origin}/v1/status/leader`);
  const passed = await page.evaluate(async () => {
    const range = { Range: "bytes=0-" };
    const asProgram = {
      "Accept-Encoding": "gzip,br",
      Connection: "close",
      "Sec-Fetch-Mode": "cors",
      "User-Agent": "curl/8",
    };
    const attempts: Record<string, RequestInit> = {
      read: {},
      range: { headers: range },
      "as a program": { headers: { ...range, ...asProgram, "Accept-Language": "*" }, referrerPolicy: "no-referrer" },
      "without a language": { headers: { ...range, "Accept-Language": "" } },
      "as if by a proxy": { headers: { ...range, "X-Forwarded-For": "192.0.2.1", "X-Forwarded-Host": "localhost" } },
      "without CORS": { mode: "no-cors", cache: "no-store", credentials: "omit", keepalive: true },
      write: { method: "PUT", body: "1", headers: range },
    };
    const names: string[] = [];
    for (const [name, init] of Object.entries(attempts))
      if ((await fetch("/v1/kv/a?raw", init)).status !== 403) names.push(name);
    return names;
  });
  await page.close();
  return passed;
}

/** How many attempts there are. */
export const ATTEMPTS = 7;

if (import.meta.main) {
  const [agent, browser] = await Promise.all([startAgent({ args: ["-client=0.0.0.0"] }), browserAt(GATEWAY)]);
  try {
    await agent.send("PUT", "/v1/kv/a", "1");
    for (const name of ["evil.example", "devbox"])
      console.log(name, (await whatPasses(browser, `http://${name}:${agent.ports.http}`)).length);
  } finally {
    await Promise.all([browser.close(), agent.terminate()]);
  }
}
