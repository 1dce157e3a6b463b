// Better Auth and hono-rate-limiter as in docs/app-storage.md, and the login of docs/hono.md.
// logins.slow.ts starts this program.
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "../../../src/client/index.ts";
import { env, finish, project, run, startAgentWithToken } from "./app.ts";
import { filesUnder, sectionOf, writeFiles } from "./manual.ts";

const ORIGIN = "http://127.0.0.1:3000";
const manual = filesUnder("Better Auth", "app-storage");
const root = await startAgentWithToken();
writeFiles(project, {
  ...manual,
  ...filesUnder("The rate limiter", "hono"),
  "accounts.ts": `import { createClient } from "proconsul/client";
export const client = createClient({ address: process.env.CONSUL_HTTP_ADDR, token: process.env.CONSUL_HTTP_TOKEN });
export const isPassword = async (_user: string, password: string) => password === "right";`,
  "guarded.ts": `import { Hono } from "hono";
import { languageDetector } from "hono/language";
import { consul, rateLimit } from "proconsul/hono";
import { client } from "./accounts.ts";
import { auth } from "./auth.ts";
export const app = new Hono()
  .use(consul(client), languageDetector({ supportedLanguages: ["en", "de"], fallbackLanguage: "en" }))
  .use((c, next) => (c.header("Cache-Control", "public"), next()))
  .use(rateLimit({ prefix: "shop/guarded/", limit: 5, windowMs: 600_000, key: () => "a" }))
  .all("/api/auth/*", (c) => auth.handler(c.req.raw));`,
  "default-auth.ts": manual["auth.ts"].replace(/ *rateLimit:.*\n/, ""),
  "app.ts": `import { memoryAdapter } from "better-auth/adapters/memory";
export const database = memoryAdapter({ user: [], session: [], account: [], verification: [] });
export const links: string[] = [];
export const sendMagicLink = async ({ url }: { url: string }) => void links.push(url);`,
  "limited.ts": `import { Hono } from "hono";
import { rateLimiter, type Store, UnstorageStore } from "hono-rate-limiter";
import { createClient } from "proconsul/client";
import { consul, rateLimit } from "proconsul/hono";
import driver from "proconsul/unstorage-driver";
import { createStorage } from "unstorage";
const client = createClient({ address: process.env.CONSUL_HTTP_ADDR, token: process.env.CONSUL_HTTP_TOKEN });
const limit = rateLimit({ prefix: "shop/attempts/", limit: 5, windowMs: 600_000, timeoutMs: 20_000, key: () => "a b" });
export const app = new Hono().use(consul(client), limit).get("/", (c) => c.text("ok"));
export const theirs = new UnstorageStore({ storage: createStorage({ driver: driver({ base: "shop/theirs", client }) }) });
export const limited = (store: Store) =>
  new Hono().use(rateLimiter({ windowMs: 600_000, limit: 5, keyGenerator: () => "a b", store })).get("/", (c) => c.text("ok"));`,
  "types.ts": `import type { SecondaryStorage } from "better-auth";
import { secondaryStorage } from "proconsul/better-auth";
import { createClient } from "proconsul/client/admin";
import driver from "proconsul/unstorage-driver";
const storage = secondaryStorage(createClient());
storage satisfies Required<SecondaryStorage>;
// @ts-expect-error
storage.nothing;
// @ts-expect-error
driver({});`,
});
// Better Auth limits requests only in production.
Object.assign(process.env, env, {
  NODE_ENV: "production",
  BETTER_AUTH_URL: ORIGIN,
  BETTER_AUTH_SECRET: crypto.randomUUID(),
});
const load = (name: string) => import(join(project, name));
const [{ auth }, { auth: defaultAuth }, { links }] = await Promise.all(
  ["auth.ts", "default-auth.ts", "app.ts"].map(load),
);

let visitors = 0;
const newVisitor = (): Record<string, string> => ({ "x-forwarded-for": `192.0.2.${(visitors += 1)}` });
const fifty = <T>(call: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: 50 }, call));
const statusesOf = (all: Response[]) =>
  [200, 429].map((wanted) => all.filter(({ status }) => status === wanted).length);

function post(path: string, headers: object, body: object = {}): Promise<Response> {
  const init = {
    method: "POST",
    body: JSON.stringify(body),
    headers: { ...headers, origin: ORIGIN, "content-type": "application/json" },
  };
  return auth.handler(new Request(`${ORIGIN}/api/auth${path}`, init));
}
const askForLink = (headers = newVisitor()) => post("/sign-in/magic-link", headers, { email: "ada@example.com" });

async function newLink(): Promise<string> {
  assert.equal((await askForLink()).status, 200);
  return links.at(-1);
}

/** Returns the session's cookie, or null if the link is refused. */
async function open(link: string): Promise<string | null> {
  const { status, headers } = await auth.handler(new Request(link, { headers: newVisitor() }));
  assert.equal(status, 302);
  const cookie = /better-auth\.session_token=[^;]+/.exec(headers.get("set-cookie") ?? "")?.[0] ?? null;
  if (cookie === null) assert.match(headers.get("location"), /error=INVALID_TOKEN/);
  return cookie;
}

async function emailOf(cookie: string, { handler } = auth): Promise<string | undefined> {
  const response = await handler(
    new Request(`${ORIGIN}/api/auth/get-session`, { headers: { ...newVisitor(), cookie } }),
  );
  assert.equal(response.status, 200);
  return (await response.json())?.user.email;
}

async function linksWorkOnce(): Promise<void> {
  const link = await newLink();
  const token = new URL(link).searchParams.get("token")!;
  const { value: pending } = await root.kv.list("");
  assert.ok(
    pending.some(({ Value }) => text.decode(Value).includes(token)),
    "as the manual warns, a value has the token",
  );
  assert.equal(await emailOf((await open(link))!), "ada@example.com");
  assert.equal(await open(link), null);
  const raced = await newLink();
  assert.equal((await fifty(() => open(raced))).filter(Boolean).length, 1);
}

async function rateLimitHolds(): Promise<void> {
  const visitor = newVisitor();
  assert.deepEqual(statusesOf(await fifty(() => askForLink(visitor))), [5, 45]);
  for (const { Key, ExpiresAt } of (await root.kv.list("")).value)
    assert.match(`${Key} ${ExpiresAt}`, /^auth\/[\da-f]{64} 2/);
}

async function costsAreAsStated(): Promise<void> {
  const { fetch } = globalThis;
  const rows: string[] = [];
  const count = async <T>(step: string, work: () => Promise<T>): Promise<T> => {
    let reads = 0;
    let writes = 0;
    globalThis.fetch = (url, init) => (init?.method === "GET" ? (reads += 1) : (writes += 1), fetch(url, init));
    const result = await work().finally(() => (globalThis.fetch = fetch));
    rows.push(`| ${step} | ${reads} | ${writes} |`);
    return result;
  };
  const cookie = (await count("a login by magic link", async () => open(await newLink())))!;
  assert.ok(await count("`GET /get-session`", () => emailOf(cookie)));
  assert.ok(await count("the same, with the default rate limit", () => emailOf(cookie, defaultAuth)));
  assert.ok(
    await count("`auth.api.getSession` on the server", () => auth.api.getSession({ headers: new Headers({ cookie }) })),
  );
  const burst = Array.from({ length: 300 }, () => auth.api.getSession({ headers: new Headers({ cookie }) }));
  assert.ok((await Promise.all(burst)).every(Boolean));
  assert.equal((await count("a sign-out", () => post("/sign-out", { ...newVisitor(), cookie }))).status, 200);
  assert.equal(await emailOf(cookie), undefined);
  assert.deepEqual(rows, sectionOf("Better Auth", "app-storage").match(/^\|.*\d \|$/gm));
}

async function limiterHolds(): Promise<void> {
  const { limited, app, theirs } = await load("limited.ts");
  const racy = limited(theirs);
  assert.deepEqual(statusesOf(await fifty(async () => app.request("/"))), [5, 45]);
  assert.ok(Number((await app.request("/")).headers.get("Retry-After")) > 300);
  const counters = (await root.kv.list("shop/attempts/")).value;
  assert.deepEqual(
    counters.map(({ Value, ExpiresAt }) => ExpiresAt && text.decode(Value)),
    ["5"],
  );

  // If these fail, the manual's warning can go.
  const [passed] = statusesOf(await fifty(async () => racy.request("/")));
  console.log(`UnstorageStore let ${passed} of 50 through`);
  assert.ok(passed > 5);
  assert.deepEqual(
    (await root.kv.list("shop/theirs/")).value.map(({ ExpiresAt }) => ExpiresAt),
    [undefined],
  );
}

async function limiterKeepsTheSession(): Promise<void> {
  const { app } = await load("guarded.ts");
  const visitor = { ...newVisitor(), "accept-language": "de" };
  const opened: Response = await app.request(await newLink(), { headers: visitor });
  const cookie = opened.headers.getSetCookie().find((each) => each.includes("session_token"));
  assert.ok(cookie, "the reply has the session's cookie");
  const session = await app.request(`${ORIGIN}/api/auth/get-session`, { headers: { ...visitor, cookie } });
  assert.equal((await session.json()).user.email, "ada@example.com");
  assert.equal(session.headers.get("Cache-Control"), "no-store");
  assert.match(session.headers.get("RateLimit"), /^"shop\/guarded\/";r=3;/);
}

async function loginIsLimited(): Promise<void> {
  const { app } = await load("login.ts");
  let attempts = 0;
  const login = (user: string, password = "wrong"): Promise<Response> => {
    const headers = { "CF-Connecting-IP": `2001:db8::${(attempts += 1)}`, "Content-Type": "application/json" };
    return app.request("/login", { method: "POST", headers, body: JSON.stringify({ user, password }) });
  };
  const { headers } = await login("ada");
  for (const name of ["RateLimit-Policy", "RateLimit"])
    assert.ok(sectionOf("The rate limiter", "hono").includes(`\n${name}: ${headers.get(name)}\n`), name);
  assert.equal((await login("ada", "right")).status, 200);
  const statuses: number[] = [];
  for (let at = 0; at < 6; at += 1) statuses.push((await login("Ada")).status);
  assert.deepEqual(statuses, [401, 401, 401, 401, 401, 429]);
  assert.deepEqual(statusesOf(await fifty(() => login(`user ${attempts}`, "right"))), [12, 38]);
  for (const body of ["", "{", "null", '{"user":""}']) {
    const headers = { "CF-Connecting-IP": "192.0.2.1", "Content-Type": "application/json" };
    assert.equal((await app.request("/login", { method: "POST", headers, body })).status, 400, body);
  }
}

await linksWorkOnce();
await rateLimitHolds();
await costsAreAsStated();
await limiterHolds();
await limiterKeepsTheSession();
await loginIsLimited();
const flags =
  "--noEmit --strict --skipLibCheck --target es2023 --module nodenext --types node --allowImportingTsExtensions";
assert.deepEqual(await once(run(`node_modules/.bin/tsc ${flags} auth.ts limited.ts login.ts types.ts`).child, "exit"), [
  0,
  null,
]);
finish();
