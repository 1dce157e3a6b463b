// A scene: the manual's second recipe. Three servers from `init` are each a VPC Service, and the one that the app uses
// is killed.
import assert from "node:assert/strict";
import { eventually, pace } from "../../../support/eventually.ts";
import type { Program } from "../shop/program.ts";
import { startApp } from "./bound-app.ts";
import { onMachines, onWorker } from "./recipes.ts";
import { type Machine, Site } from "./site.ts";

/** The recipe's app answers from its cache, so a route that writes is added. That must reach a server each time. */
const SOURCE = `${onMachines.app.replace("export default", "const recipe =")}
export default {
  fetch: async (request) =>
    request.method === "GET" ? recipe.fetch() : Response.json((await consul.kv.increment("shop/count")).value),
};`;

await Site.play(async (site) => {
  const servers = ["a", "b", "c"].map((name, at) => site.add(`server-${name}`, `10.0.2.${at + 1}`));
  const letterOf = ({ name }: Machine): string => name.at(-1)!;
  const web = site.add("web-1", "10.0.1.1");
  const [first, ...others] = servers;
  const agents = new Map<string, Program>();
  const setUp = async (machine: Machine, flags: string): Promise<void> => {
    await machine.type(
      `proconsul init -node=${machine.name} -config-dir=/etc/proconsul.d -data-dir=/var/lib/proconsul ${flags}`,
    );
    if (machine !== web) {
      const { cert, key } = await site.authority.issue(`${letterOf(machine)}.example.com`);
      machine.write("/etc/proconsul.d/tls/fullchain.pem", cert);
      machine.write("/etc/proconsul.d/tls/privkey.pem", key);
      machine.write("/etc/proconsul.d/public.hcl", onMachines.hcl);
      machine.write("/etc/proconsul.d/quick.hcl", 'autopilot { server_stabilization_time = "1s" }');
    }
    agents.set(machine.address, await machine.startAgent());
  };
  await setUp(first, "-datacenter=dc1");
  const operator = { CONSUL_HTTP_TOKEN: await first.type("cat /var/lib/proconsul/management.token") };
  await Promise.all(
    [...others, web].map(async (machine) => {
      const invitation = await first.type(
        `proconsul invite create ${machine === web ? "" : "-server"} 2>/dev/null`,
        operator,
      );
      machine.write("/etc/invitation", invitation);
      await setUp(machine, "-join=@/etc/invitation");
    }),
  );
  web.write("/etc/api/token", await first.createToken(onWorker.line("proconsul acl token create-app api"), operator));
  const CONSUL_TOKEN = await first.createToken(onWorker.line("proconsul acl token create-app shop"), operator);
  await web.startService("api-1", "v1");
  await eventually("three servers vote", async () => {
    const peers = await first.type("proconsul operator raft list-peers", operator);
    return peers.match(/\btrue\b/g)?.length === 3;
  });

  const [, port] = /--https-port (\d+)/.exec(onMachines.line("npx wrangler vpc service create"))!;
  const vpcServices = Object.fromEntries(
    servers.map((server) => [`ID_OF_${letterOf(server).toUpperCase()}`, `${server.address}:${port}`]),
  );
  const app = await startApp(site, {
    source: SOURCE,
    wrangler: onMachines.wrangler,
    secrets: { CONSUL_TOKEN },
    vpcServices,
  });
  let count = 0;
  const visit = async (): Promise<void> => {
    const [products, counted] = await Promise.all(
      ["GET", "POST"].map(async (method) => (await app.dispatchFetch("http://app/", { method })).text()),
    );
    assert.match(products, /"version":"v1"/);
    assert.equal(counted, String(++count), "each write happens once");
  };
  const calls = () => site.events().filter(({ host }) => host !== web.address);
  await visit();
  await visit();

  const used = calls().findLast(({ method }) => method === "PUT")!.host;
  // The worst case is that this server also leads.
  await eventually(`${used} leads`, async () => {
    const peers = (await first.type("proconsul operator raft list-peers", operator)).split("\n");
    const [, id, , state] = peers.find((row) => row.includes(` ${used}:`))!.split(/\s+/);
    if (state !== "leader") await first.type(`proconsul operator raft transfer-leader -id ${id}`, operator);
    return state === "leader";
  });
  await agents.get(used)!.kill();
  const killedFrom = calls().length;
  await eventually("the app has refreshed its instances at another server", async () => {
    await Promise.all([visit(), pace(100)]);
    return calls()
      .slice(killedFrom)
      .some(({ path, outcome }) => path.includes("/health/") && outcome === "sent");
  });
  await visit();
  assert.ok(calls().some(({ host, outcome }) => host === used && outcome === "connection_refused"));
  assert.deepEqual(
    calls().filter(({ outcome }) => outcome === "tls_certificate_error"),
    [],
  );
});
