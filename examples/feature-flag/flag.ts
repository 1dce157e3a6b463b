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

/** The key could hold anything. If its value is invalid, the flag keeps its previous value. */
const flag = consul.kv.follow(
  "flags/new-checkout",
  json((value): Flag => {
    const { on, percent } = value as Flag;
    if (typeof on !== "boolean") throw new TypeError('"on" must be true or false');
    return { on, percent: typeof percent === "number" ? percent : 100 };
  }),
);

/** A given visitor always gets the same result. */
function isOn({ on, percent = 100 }: Flag, visitor: string): boolean {
  let hash = 0;
  for (const letter of visitor) hash = (Math.imul(hash, 31) + (letter.codePointAt(0) ?? 0)) >>> 0;
  return on && hash % 100 < percent;
}

export default {
  async fetch(request: Request): Promise<Response> {
    // The flag is off until it has loaded, so the program can start while all servers are down.
    const { value, ageMs, stale } = await flag.ready().catch(() => flag.lookup());
    const visitor = new URL(request.url).searchParams.get("visitor") ?? "";
    const checkout = value !== null && isOn(value, visitor) ? "new" : "old";
    return Response.json({ checkout, stale, ageMs: Number.isFinite(ageMs) ? Math.round(ageMs) : null });
  },
};
