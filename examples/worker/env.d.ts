// The types that `wrangler types` writes in a real project, as far as worker.ts uses them.
declare module "cloudflare:workers" {
  export const env: { CONSUL: { fetch: typeof fetch }; CONSUL_TOKEN?: string; API_URL: string };
  export function waitUntil(promise: Promise<unknown>): void;
}
