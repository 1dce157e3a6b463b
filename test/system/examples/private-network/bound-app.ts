// Runs an app in workerd, with a model of Workers VPC for each binding in its Wrangler settings.
import { build } from "esbuild";
import type { Miniflare } from "miniflare";
import { startMiniflare } from "../../../runtimes/cloudflare/local-worker.ts";
import { ENTRIES, EXAMPLE } from "./recipes.ts";
import type { Site } from "./site.ts";

/** A Worker that stands for one binding. What it throws, the app's call of `fetch` throws. */
const BINDING = `export default {
  async fetch(request, { CONNECTOR, SERVICE }) {
    const headers = new Headers(request.headers);
    headers.set("tunnel-url", request.url);
    if (SERVICE) headers.set("tunnel-service", SERVICE);
    const { method, body } = request;
    const reply = await CONNECTOR.fetch("http://connector/", { method, headers, body, redirect: "manual" });
    const code = reply.headers.get("tunnel-error");
    if (code !== null) throw new Error("ProxyError: " + code);
    return reply;
  },
};`;

export interface AppOptions {
  /** The app's entry. It may import the example's files. */
  source: string;
  wrangler: {
    services?: { binding: string }[];
    vpc_networks: { binding: string }[];
    vpc_services?: { binding: string; service_id: string }[];
  };
  secrets: Record<string, string>;
  /** The URL of the datacenter's Worker. */
  datacenter?: string;
  /** The host and port of each VPC Service, by its ID. */
  vpcServices?: Record<string, string>;
}

export async function startApp(site: Site, options: AppOptions): Promise<Miniflare> {
  const { services = [], vpc_networks, vpc_services = [] } = options.wrangler;
  const { outputFiles } = await build({
    stdin: { contents: options.source, loader: "ts", resolveDir: EXAMPLE },
    bundle: true,
    format: "esm",
    target: "es2024",
    external: ["node:*", "cloudflare:*"],
    alias: ENTRIES,
    write: false,
  });
  const worker = (name: string, contents: string) => ({
    name,
    compatibilityDate: "2026-04-01",
    modules: [{ type: "ESModule" as const, path: `${name}.js`, contents }],
  });
  const server = (address: string) => ({ external: { address, http: {} } });
  const model = (name: string, bindings: Record<string, string>) => ({
    ...worker(name, BINDING),
    bindings,
    serviceBindings: { CONNECTOR: server(`unix:${site.tunnelSocket}`) },
  });
  const models = [
    ...vpc_networks.map(({ binding }) => model(binding, {})),
    ...vpc_services.map(({ binding, service_id }) => model(binding, { SERVICE: options.vpcServices![service_id]! })),
  ];
  const serviceBindings = Object.fromEntries([
    ...services.map(({ binding }) => [binding, server(new URL(options.datacenter!).host)]),
    ...models.map(({ name }) => [name, name]),
  ]);
  const app = { ...worker("app", outputFiles[0]!.text), bindings: options.secrets, serviceBindings };
  return startMiniflare({ workers: [app, ...models] }, undefined);
}
