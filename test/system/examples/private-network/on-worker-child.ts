// A scene: the manual's first recipe, with examples/private-network as its app. Under steady requests, both instances
// are deployed in turn, and then one is killed.
import assert from "node:assert/strict";
import { join } from "node:path";
import type { Miniflare } from "miniflare";
import { unstable_readConfig as readConfig } from "wrangler";
import { bundle, LocalWorker } from "../../../runtimes/cloudflare/local-worker.ts";
import { eventually, pace } from "../../../support/eventually.ts";
import { startApp } from "./bound-app.ts";
import { EXAMPLE, onWorker } from "./recipes.ts";
import { Site } from "./site.ts";

const [MANAGEMENT, GATEWAY, PASSWORD, COOKIE_SECRET] = Array.from({ length: 4 }, () => crypto.randomUUID());

/** One copy of the app, and what its visitors got. */
class Shop {
  static readonly orders = new Map<string, number>();
  static readonly failedGets: string[] = [];
  static #lastOrder = 0;
  static cookie = "";
  readonly #app: Miniflare;

  constructor(app: Miniflare) {
    this.#app = app;
  }

  async products(): Promise<{ version?: string; sale?: boolean }> {
    const reply = await this.#app.dispatchFetch("http://shop/products");
    const text = await reply.text();
    if (reply.ok) return JSON.parse(text);
    Shop.failedGets.push(`${reply.status} ${text}`);
    return {};
  }

  async order(): Promise<number> {
    const path = `/orders/${++Shop.#lastOrder}`;
    const reply = await this.#app.dispatchFetch(`http://shop${path}`, {
      method: "POST",
      headers: { cookie: Shop.cookie },
    });
    await reply.text();
    if (Shop.cookie !== "") Shop.orders.set(path, reply.status);
    return reply.status;
  }

  async logIn(address: string, password: string): Promise<number> {
    const body = new URLSearchParams({ password });
    const headers = { "CF-Connecting-IP": address };
    const reply = await this.#app.dispatchFetch("http://shop/login", { method: "POST", headers, body });
    await reply.text();
    if (reply.ok) Shop.cookie = reply.headers.get("set-cookie")!.split(";")[0]!;
    return reply.status;
  }
}

const several = <T>(call: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: 4 }, call));

await Site.play(async (site) => {
  const worker = await LocalWorker.start({
    code: await bundle(),
    bindings: { CONFIG: "acl { enabled = true }", PROCONSUL_TOKEN: MANAGEMENT, PROCONSUL_GATEWAY_TOKEN: GATEWAY },
  });
  const operator = { CONSUL_HTTP_ADDR: await site.publish(worker.base), CONSUL_HTTP_TOKEN: MANAGEMENT };
  const machines = [site.add("web-1", "10.0.1.1"), site.add("web-2", "10.0.1.2")];
  const [first] = machines;
  const apiToken = await first.createToken(onWorker.line("proconsul acl token create-app api"), operator);
  const CONSUL_TOKEN = await first.createToken(onWorker.line("proconsul acl token create-app shop"), operator);
  await Promise.all(
    machines.map(async (machine) => {
      const own = (text: string): string => text.replace("web-1", machine.name).replace(first.address, machine.address);
      const token = await machine.createToken(own(onWorker.line("proconsul acl token create -node")), operator);
      const settings = own(onWorker.hcl)
        .replace("<PROCONSUL_GATEWAY_TOKEN>", GATEWAY)
        .replace("<the machine's token>", token);
      machine.write("/etc/proconsul.d/agent.hcl", settings);
      machine.write("/etc/api/token", apiToken);
      return machine.startAgent();
    }),
  );
  const runs = await Promise.all(machines.map((machine, at) => machine.startService(`api-${at + 1}`, "v1")));
  const healthy = async (): Promise<number> =>
    (await worker.json<unknown[]>("/v1/health/service/api?passing", { headers: { "X-Consul-Token": MANAGEMENT } }))
      .length;
  assert.equal(await healthy(), 2);

  const common = { secrets: { CONSUL_TOKEN, PASSWORD, COOKIE_SECRET }, datacenter: worker.base };
  const { services, vpc_networks } = readConfig({ config: join(EXAMPLE, "wrangler.jsonc") });
  assert.deepEqual({ services, vpc_networks }, onWorker.wrangler);
  const start = (source: string): Promise<Miniflare> =>
    startApp(site, { ...common, source, wrangler: onWorker.wrangler });
  const openShop = async (): Promise<Shop> => new Shop(await start('export { default } from "./app.ts";'));

  // The recipe's own app works, and only through the binding, which throws inside the Worker.
  const recipe = await start(onWorker.app);
  assert.match(await (await recipe.dispatchFetch("http://app/")).text(), /"version":"v1"/);
  await recipe.dispose();
  const probe = await start(`export default { fetch: async (_, { MACHINES }) => Response.json([
    await fetch("http://10.0.1.1:8080/health").then(() => "reached", () => "unreachable"),
    ...await Promise.all(["10.0.1.1:8080", "10.0.1.1:8500", "10.0.2.1:8080"].map((host) =>
      MACHINES.fetch("http://" + host + "/health").then((reply) => reply.text(), String))),
  ]) };`);
  assert.deepEqual(await (await probe.dispatchFetch("http://app/")).json(), [
    "unreachable",
    "ok\n",
    "Error: ProxyError: connection_refused",
    "Error: ProxyError: destination_not_found",
  ]);
  await probe.dispose();

  // The login. A window may end between two attempts, so up to twice the limit can pass.
  const shop = await openShop();
  assert.equal(await shop.order(), 401);
  const attempts: number[] = [];
  for (let host = 1; host <= 11; host++) attempts.push(await shop.logIn(`2001:db8:1:${host}::${host}`, "guess"));
  assert.deepEqual(attempts.slice(0, 5), [401, 401, 401, 401, 401]);
  assert.ok(attempts.includes(429), attempts.join());
  assert.equal(await shop.logIn("2001:db8:2::1", PASSWORD), 200);

  const closing = new AbortController();
  const visitors = several(async () => {
    while (!closing.signal.aborted) await Promise.all([shop.products(), shop.order(), pace(100)]);
  });
  assert.equal((await shop.products()).sale, false);
  await first.type("proconsul kv put shop/sale true", operator);

  for (const [at, machine] of machines.entries()) {
    assert.equal(await runs[at].stop(), 0);
    runs[at] = await machine.startService(`api-${at + 1}`, "v2");
    const before = site.events().length;
    await eventually(`the app calls the new instance on ${machine.name}`, () =>
      site
        .events()
        .slice(before)
        .some(({ host, outcome }) => host === machine.address && outcome === "sent"),
    );
  }
  assert.partialDeepStrictEqual(await shop.products(), { version: "v2", sale: true });
  assert.deepEqual(new Set(Shop.orders.values()), new Set([201]), "a deployment fails no POST");

  // The instance is frozen first, so that it dies with calls under way. Its agent is frozen too, so that the
  // datacenter lists the dead instance until a copy of the app has been refused by it.
  const agent = first.pidOf(/ agent -config-dir/);
  const instance = first.pidOf(/^bun server\.ts/);
  const unaware = await openShop();
  process.kill(agent, "SIGSTOP");
  process.kill(instance, "SIGSTOP");
  const frozenAt = Date.now();
  const hasSeen = (method: string, outcome: string): boolean =>
    site
      .events()
      .filter(({ startedAt }) => startedAt > frozenAt)
      .some((each) => each.host === first.address && each.method === method && each.outcome === outcome);
  const held: Promise<unknown>[] = [];
  await eventually("the instance holds a GET and a POST", () => {
    held.push(several(() => Promise.all([shop.order(), shop.products()])));
    return hasSeen("GET", "sent") && hasSeen("POST", "sent");
  });
  process.kill(instance, "SIGKILL");
  await Promise.all(held);
  await eventually("a POST is refused", async () => {
    assert.deepEqual(await several(() => unaware.order()), [201, 201, 201, 201]);
    return hasSeen("POST", "connection_refused");
  });
  process.kill(agent, "SIGCONT");
  await eventually("the datacenter knows of the crash", async () => (await healthy()) === 1);
  closing.abort();
  await visitors;

  assert.ok(hasSeen("GET", "connection_terminated") && hasSeen("POST", "connection_terminated"));
  assert.deepEqual(Shop.failedGets, []);
  const steps = Map.groupBy(site.events(), ({ path }) => path);
  const logs = Array.from(site.programs.keys(), ({ log }) => log).join("\n");
  const taken = Map.groupBy(logs.matchAll(/^took order (\d+)$/gm), ([, id]) => `/orders/${id}`);
  for (const [path, status] of Shop.orders) {
    const story = (steps.get(path) ?? []).map(({ outcome }) => outcome).join(" ");
    const wanted =
      status === 201 ? /^(connection_refused )*sent$/ : /^(connection_refused )*sent connection_terminated$/;
    assert.match(story, wanted, `${path} got ${status} after: ${story}`);
    const times = taken.get(path)?.length ?? 0;
    assert.ok(status === 201 ? times === 1 : times <= 1, `${path} got ${status}, and was taken ${times} times`);
  }
});
