// Keeps requests for this machine away from the environment's HTTP proxy, which would read their token. The `fetch` of
// Bun and Deno sends them there, and so does Node's with NODE_USE_ENV_PROXY. HTTPS shows a proxy nothing.
import { globalDispatcher } from "./dispatcher.ts";

type HttpClient = { close(): void };

const runtime = globalThis as unknown as {
  process?: { env?: Record<string, string | undefined> };
  Bun?: object;
  Deno?: {
    permissions?: { querySync?(right: { name: string }): { state: string; partial?: boolean } };
    createHttpClient?(options: object): HttpClient;
  };
};

/** Captures the origin of a plain URL on this machine. */
const LOCAL = /^(http:\/\/(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?])(?::\d+)?)\//i;

const denoClients = /* @__PURE__ */ new Map<string, HttpClient | undefined>();

/** Whether the `fetch` of Bun or Deno uses a proxy for this URL. Undefined if Deno may not read the environment. */
export function isProxied(url: string): boolean | undefined {
  const { process, Deno } = runtime;
  // Looking for a proxy must not prompt for a permission.
  const { state, partial } = Deno?.permissions?.querySync?.({ name: "env" }) ?? {};
  if (Deno && (state !== "granted" || partial)) return;
  const setting = (name: string): string => process?.env?.[name] || process?.env?.[name.toUpperCase()] || "";
  if (!setting(/^https/i.test(url) ? "https_proxy" : "http_proxy") && !setting("all_proxy")) return false;
  const { hostname, host } = new URL(url);
  return !setting("no_proxy")
    .split(/\s*,\s*/)
    .some((each) => ["*", hostname, host].includes(each));
}

/**
 * Deno has no option for "no proxy", so the server is named as its own. It then gets the whole URL as the request's
 * target, which every server must accept (RFC 9112, 3.2.2).
 */
export function denoOptions(url: string): { proxy: { url: string } } | undefined {
  const origin = LOCAL.exec(url)?.[1];
  return origin && isProxied(url) !== false ? { proxy: { url: origin } } : undefined;
}

/** Returns `init`, or a copy that avoids the proxy. `fetch` must not follow a redirect with that. */
export function unproxied(url: string, init: RequestInit): RequestInit {
  const options = directOptions(url);
  return options ? { ...init, ...options } : init;
}

function directOptions(url: string): object | undefined {
  const origin = LOCAL.exec(url)?.[1];
  if (!origin) return;
  const { Bun, Deno } = runtime;
  if (Bun) return isProxied(url) ? { proxy: false } : undefined;
  if (Deno) {
    // Deno reads the variables only once, too.
    if (!denoClients.has(origin)) {
      const options = denoOptions(url);
      denoClients.set(origin, options && Deno.createHttpClient?.(options));
    }
    const client = denoClients.get(origin);
    return client && { client };
  }
  const shared = globalDispatcher();
  if (shared?.constructor.name !== "EnvHttpProxyAgent") return;
  const direct = Object.getOwnPropertySymbols(shared).find(({ description }) => description === "no proxy agent");
  return direct && { dispatcher: Reflect.get(shared, direct) };
}
