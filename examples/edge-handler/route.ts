// An edge handler for Next.js or a similar framework (`app/api/price/route.ts`, or a middleware). It reads a setting
// from the KV store and calls a service. Both the setting and the service's instances are cached in memory.
import { createClient, json } from "proconsul/client";

/** Tells the framework to use its edge runtime. */
export const runtime = "edge";

interface Settings {
  currency: string;
}
interface Context {
  waitUntil(promise: Promise<unknown>): void;
}

const { process } = globalThis as { process?: { env: Record<string, string | undefined> } };
const consul = createClient({
  address: process?.env.CONSUL_HTTP_ADDR ?? "http://127.0.0.1:8500",
  token: process?.env.CONSUL_HTTP_TOKEN,
});
// Edge runtimes allow no background work, so nothing is fetched until the first request.
const settings = consul.kv.follow("shop/settings", json<Settings>(), { background: false });
const prices = consul.discover("prices", { background: false });

/** Answers GET /api/price?article=… */
export async function GET(request: Request, context: Context): Promise<Response> {
  const waitUntil = context.waitUntil.bind(context);
  const article = new URL(request.url).searchParams.get("article") ?? "";
  const { value, stale } = await settings.ready({ waitUntil });
  const response = await prices.fetch(`/price/${encodeURIComponent(article)}`, { waitUntil, timeoutMs: 2_000 });
  if (!response.ok) return Response.json({ error: "no price" }, { status: 502 });
  const price = Number(await response.text());
  return Response.json({ article, price, currency: value?.currency ?? "EUR", stale });
}
