// Adds a second datacenter and a Worker to a site, and runs the examples of multi-datacenter.md among the three.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import type { TestContext } from "node:test";
import { createServer } from "node:tls";
import { startEdge } from "../../features/invited-worker/edge.ts";
import type { Machine } from "../../features/init/machines.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { configure, neighbour, untilSays, untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const WEB = "10.2.0.1";
const PAGE = readFileSync(new URL("../../../docs/operating/multi-datacenter.md", import.meta.url), "utf8");
const EXAMPLES = [...PAGE.matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block]) =>
  block!.replaceAll(/\\\n| +#.*/g, "").split("\n"),
);
/** A part of what each example prints. */
const OUTPUTS = ["dc2", "Success", "blue", WEB, '"ID"', WEB];

/** An authority that the machines trust, in place of a public one. */
export function publicAuthority(t: TestContext) {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const make = (name: string, more = "") =>
    execFileSync(
      "sh",
      [
        "-c",
        `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.pem ${more}`,
      ],
      { cwd: path, stdio: "pipe" },
    );
  make("ca");
  return {
    variable: `NODE_EXTRA_CA_CERTS=${join(path, "ca.pem")}`,
    issue(address: string) {
      make("edge", `-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${address}`);
      return { cert: readFileSync(join(path, "edge.pem")), key: readFileSync(join(path, "edge.key")) };
    },
  };
}

/** It takes four of the site's spare machines. */
export async function addDatacenters(t: TestContext, site: Site, authority: ReturnType<typeof publicAuthority>) {
  const { token, network } = site;
  const dc2: Machine[] = [];
  for (const flags of ["-server -datacenter=dc2", "-server", "-server", ""]) {
    const machine = await neighbour(site, `far${dc2.length + 1}`);
    await site.init(machine, (await site.type(dc2[0] ?? site.at("s1"), `proconsul invite create ${flags}`)).trim());
    configure(machine, 'autopilot { server_stabilization_time = "1s" }');
    site.start(machine);
    dc2.push(machine);
    await machine.untilNodes(
      token,
      dc2.map(({ name }) => name),
    );
  }
  const far = dc2[3]!;
  await untilWorks(site, far, `proconsul services register -name=web -address=${WEB}`);

  const edge = await startEdge(t);
  // Cloudflare ends TLS in front of a Worker.
  const front = createServer(authority.issue(network.ownAddress), (socket) =>
    pipeline(socket, connect(edge.port, "127.0.0.1"), socket, () => {}),
  );
  await once(front.listen(0, network.ownAddress), "listening");
  t.after(() => front.close());
  const address = `https://${network.ownAddress}:${(front.address() as AddressInfo).port}`;
  await edge.deploy({
    PROCONSUL_INVITATION: await site.type(site.at("s1"), `proconsul invite create -datacenter=edge -worker=${address}`),
  });
  assert.equal(
    (await edge.api("PUT", "agent/service/register", edge.secret, { Name: "shop", Address: "10.3.0.1" })).status,
    200,
  );

  return {
    dc2,
    /** Runs the examples at an agent of dc1. Then tokens and requests must pass among all three datacenters. */
    async work(near: Machine): Promise<void> {
      assert.equal(EXAMPLES.length, OUTPUTS.length);
      for (const [at, line] of EXAMPLES.entries()) await untilSays(site, near, line, OUTPUTS[at]!);
      for (const { ID } of (await near.api("GET", "query", token)).json) await near.api("DELETE", `query/${ID}`, token);
      await untilWorks(site, near, "proconsul kv delete -datacenter=dc2 color");
      await untilSays(
        site,
        [...site.machines.values()].find(({ name }) => name.startsWith("s"))!,
        "proconsul members -wan",
        "far3.dc2",
      );

      for (const machine of [near, far])
        await untilSays(site, machine, "dig @127.0.0.1 -p 8600 +short shop.service.edge.consul", "10.3.0.1");
      for (const path of ["health/service/app?dc=dc1", "health/service/web?dc=dc2"])
        await near.until(
          `the Worker reads ${path}`,
          async () => (await edge.api("GET", path, token)).json?.length === 1,
        );
      const { AccessorID, SecretID } = (await near.api("PUT", "acl/token", token, {})).json;
      const everywhere = async (status: number) => {
        for (const side of [far, edge])
          await far.until(
            `a token gets ${status}`,
            async () => (await side.api("GET", "acl/token/self", SecretID)).status === status,
          );
      };
      await everywhere(200);
      await near.api("DELETE", `acl/token/${AccessorID}`, token);
      await everywhere(403);
    },
    letLead: (server: Machine): Promise<void> =>
      server.until(`${server.name} leads`, async () => {
        const own = (await server.api("GET", "operator/raft/configuration", token)).json?.Servers.find(
          ({ Node }) => Node === server.name,
        );
        if (own?.Leader === false) await server.api("POST", `operator/raft/transfer-leader?id=${own.ID}`, token);
        return own?.Leader;
      }),
  };
}
