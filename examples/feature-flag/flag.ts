// A feature flag, stored as JSON in a key and tracked in memory. Checking it needs no request and still works when all
// servers are down. Run `bun examples/feature-flag/flag.ts` or `deno serve -A examples/feature-flag/flag.ts`.
import { createClient, json } from "proconsul/client";

interface Flag {
  on: boolean;
  /** The percentage of visitors who get the feature. Default: 100. */
  percent?: number;
}

const { process } = globalThis as { process?: { env: Record<string, string | undefined> } };
const consul = createClient({ address: process?.env.CONSUL_HTTP_ADDR ?? "http://127.0.0.1:8500" });

const NAME = "flags/new-checkout";

/** The key could hold anything. If its value is invalid, the flag keeps its previous value. */
const flag = consul.kv.follow(
  NAME,
  json((value): Flag => {
    const { on, percent } = value as Flag;
    if (typeof on !== "boolean") throw new TypeError('"on" must be true or false');
    return { on, percent: typeof percent === "number" ? percent : 100 };
  }),
);

/** A visitor always gets the same result for a flag. The name is hashed too, so that each flag picks other visitors. */
async function isOn(name: string, { on, percent = 100 }: Flag, visitor: string): Promise<boolean> {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${name}\n${visitor}`));
  return on && (new DataView(hash).getUint32(0) / 2 ** 32) * 100 < percent;
}

export default {
  async fetch(request: Request): Promise<Response> {
    // The flag is off until it has loaded, so the program can start while all servers are down.
    const { value, ageMs, stale } = await flag.ready().catch(() => flag.lookup());
    const visitor = new URL(request.url).searchParams.get("visitor") ?? "";
    const checkout = value !== null && (await isOn(NAME, value, visitor)) ? "new" : "old";
    return Response.json({ checkout, stale, ageMs: Number.isFinite(ageMs) ? Math.round(ageMs) : null });
  },
};
