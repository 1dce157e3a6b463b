// GET /api/price?article=tea combines a setting with a service's reply. The setting and the instances are cached.
import { json } from "proconsul/client";
import { consul } from "../consul";

/** Without this line, the route runs on Node. */
export const runtime = "edge";

export async function GET(request: Request): Promise<Response> {
  const article = new URL(request.url).searchParams.get("article") ?? "";
  try {
    const { value } = await consul.kv.follow("shop/settings", json<{ currency: string }>()).ready();
    const response = await consul.discover("prices").fetch(`/price?${new URLSearchParams({ article })}`);
    if (!response.ok) return Response.json({ error: "no price" }, { status: 502 });
    return Response.json({ article, price: await response.json(), currency: value?.currency ?? "EUR" });
  } catch (error) {
    console.error(error);
    return Response.json({ error: "prices are unavailable" }, { status: 503 });
  }
}
