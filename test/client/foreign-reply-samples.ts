// What proxies, gateways and sign-in pages answer in an agent's place.
const DATE = "Mon, 01 Jan 2024 00:00:00 GMT";
const PAGE = "<!doctype html><title>Sign in</title>";

/** A reply as it comes from a server. */
export const served = (status: number, body = "", headers: Record<string, string> = {}): Response =>
  new Response(body, { status, headers: { Date: DATE, "Content-Length": `${body.length}`, ...headers } });

const html = { "Content-Type": "text/html", Vary: "Accept-Encoding" };
const json = { "Content-Type": "application/json" };

export const FOREIGN_REPLIES: Record<string, () => Response> = {
  "a page with 404": () => served(404, PAGE, html),
  "a text with 404": () => served(404, "404 page not found\n"),
  "JSON with 404": () => served(404, '{"message":"no route"}', json),
  "an empty 404": () => served(404),
  "a sign-in page": () => served(200, PAGE, html),
  "a sign-in page with 403": () => served(403, PAGE, html),
  "a bare 401": () => served(401, "Unauthorized"),
  "a redirect": () => served(302, "", { Location: "/sign-in" }),
  "a followed redirect": () =>
    Object.defineProperties(served(200, "true"), {
      redirected: { value: true },
      url: { value: "http://127.0.0.1/sign-in?to=/v1/kv" },
    }),
  "other JSON": () => served(200, '{"error":{"code":"sign in"}}', json),
  "another list": () => served(200, '[{"id":1}]', json),
  "an empty object": () => served(200, "{}", json),
  "an empty 200": () => served(200),
  "a page with 503": () => served(503, PAGE, html),
};
