// auto_encrypt and auto_config over real TLS, with a server and client agents on each runtime.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import type { CaRoots } from "../../../src/types/ca.ts";
import { ConfiguredAgent } from "../../runtimes/node/tls/agent-process.ts";
import { pace } from "../../support/eventually.ts";
import { eventually, RUNTIMES, temporaryDir, toolCommand } from "../../support/process.ts";
import { testAuthority } from "../../support/test-authority.ts";
import { authorizing, introToken } from "./intro-token.ts";

const encrypt = Buffer.alloc(32, 7).toString("base64");
const internal_rpc = { verify_incoming: true, verify_server_hostname: true, verify_gossip: true };

async function cli({ ports }: ConfiguredAgent, line: string): Promise<string> {
  const [program, ...words] = toolCommand("node") as [string, ...string[]];
  return (await promisify(execFile)(program, [...words, ...line.split(" "), `-http-addr=127.0.0.1:${ports.http}`]))
    .stdout;
}

test(
  "agents get and renew their certificates automatically, on Node, Bun and Deno",
  { timeout: 600_000 },
  async (t) => {
    const dir = temporaryDir();
    const servers: ConfiguredAgent[] = [];
    const clients: ConfiguredAgent[] = [];
    t.after(async () => {
      await Promise.all([...servers, ...clients].map((agent) => agent.signal("SIGKILL")));
      dir.remove();
    });
    const { files } = await (await testAuthority(dir.path)).issue("server.dc1.consul");
    for (const runtime of RUNTIMES) servers.push(await ConfiguredAgent.create(dir.path, `server-${runtime}`, runtime));
    const first = servers[0] as ConfiguredAgent;
    const retry_join = servers.map(({ ports }) => `127.0.0.1:${ports.serf_lan}`);
    for (const server of servers)
      server
        .configure({
          server: true,
          bootstrap_expect: 3,
          // A busy machine must not cause an election.
          performance: { raft_multiplier: 10 },
          retry_join,
          encrypt,
          tls: { defaults: files, internal_rpc },
          auto_encrypt: { allow_tls: true },
          auto_config: authorizing(),
        })
        .start();
    for (const server of servers) await server.answers("/v1/catalog/nodes");
    const defaults = { ca_file: files.ca_file, verify_outgoing: true };
    for (const [at, runtime] of RUNTIMES.entries()) {
      const { ports } = await ConfiguredAgent.create(dir.path, "unused", runtime);
      const client = new ConfiguredAgent(dir.path, `client-${runtime}`, runtime, {
        ...ports,
        server: servers[at]?.ports.server as number,
      });
      clients.push(
        client.configure({ retry_join, encrypt, tls: { defaults, internal_rpc }, auto_encrypt: { tls: true } }),
      );
      client.start();
      await client.answers("/v1/catalog/nodes");
    }
    const introduced = await ConfiguredAgent.create(dir.path, "db_1", "node");
    const intro_token_file = join(dir.path, "intro.jwt");
    writeFileSync(intro_token_file, introToken({ sub: "db_1" }));
    clients.push(
      introduced.configure({
        tls: { defaults },
        auto_config: { enabled: true, intro_token_file, server_addresses: [`127.0.0.1:${first.ports.server}`] },
      }),
    );
    introduced.start();
    await introduced.answers("/v1/catalog/nodes");

    const savedFile = ({ name }: ConfiguredAgent): string => join(dir.path, name, "auto-certificate.json");
    const allRenewed = async (): Promise<string> => {
      const { ActiveRootID } = JSON.parse(await cli(first, "watch -type=connect_roots")) as CaRoots;
      for (const client of clients)
        await eventually(`${client.name} to renew`, () =>
          readFileSync(savedFile(client), "utf8").includes(ActiveRootID),
        ).catch(() => assert.fail(client.log));
      return ActiveRootID;
    };

    await t.test("no write is lost or refused during three CA rotations", async () => {
      const written: string[] = [];
      const refused: string[] = [];
      const stopping = new AbortController();
      const writers = clients.map(async (client) => {
        for (let count = 0; !stopping.signal.aborted; count++) {
          const key = `w/${client.name}/${count}`;
          const { text } = await client
            .send("PUT", `/v1/kv/${key}`, "x")
            .catch((error: Error) => ({ text: error.message }));
          if (text === "true") written.push(key);
          else refused.push(`${key}: ${text}`);
          await pace(2);
        }
      });
      const roots = new Set<string>();
      try {
        for (const client of clients.slice(0, 3)) {
          await cli(client, "connect ca set-config -rotate");
          roots.add(await allRenewed());
          const goal = written.length + 200;
          await eventually("more writes", () => written.length >= goal);
        }
      } finally {
        stopping.abort();
        await Promise.all(writers);
      }
      assert.deepEqual([roots.size, refused], [3, []]);
      assert.deepEqual(JSON.parse((await first.send("GET", "/v1/kv/w/?keys&consistent")).text), written.sort());
      t.diagnostic(`${written.length} writes`);
    });

    await t.test("every server has the CA secret, and a client agent issues leaf certificates", async () => {
      for (const { name } of servers)
        assert.equal(
          readdirSync(join(dir.path, name)).filter((file) => /^connect-ca-\w+\.secret$/.test(file)).length,
          1,
        );
      assert.match(await cli(introduced, "watch -type=connect_leaf -service=web"), /"spiffe:.*\/svc\/web"/);
      assert.match(await cli(introduced, "connect ca get-config"), /"LeafCertTTL": "72h"/);
    });

    await t.test("a client agent enrols again if the servers reject its certificate", async () => {
      const { cert: chain, key } = await (await testAuthority(dir.path)).issue("stranger");
      for (const client of clients) {
        await client.signal("SIGKILL");
        const saved = JSON.parse(readFileSync(savedFile(client), "utf8"));
        writeFileSync(savedFile(client), JSON.stringify({ ...saved, held: { ...saved.held, chain, key } }));
        client.start();
      }
      for (const client of clients) await client.answers("/v1/catalog/nodes");
    });

    await t.test("an auto_config agent restarts and reloads after its intro token is deleted", async () => {
      await introduced.signal("SIGKILL");
      rmSync(intro_token_file);
      introduced.start();
      await introduced.answers("/v1/catalog/nodes");
      await introduced.reload();
      await cli(introduced, "connect ca set-config -rotate");
      await allRenewed();
    });
  },
);

test("auto_encrypt works with a CA that a company root has signed", { timeout: 300_000 }, async (t) => {
  const dir = temporaryDir();
  const agents: ConfiguredAgent[] = [];
  t.after(async () => {
    await Promise.all(agents.map((agent) => agent.signal("SIGKILL")));
    dir.remove();
  });
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -addext keyUsage=keyCertSign";
  for (const [name, issuer] of Object.entries({ company: "", mesh: " -CA company.pem -CAkey company.key" })) {
    const line = `req -x509 ${key} -subj /CN=${name} -keyout ${name}.key -out ${name}.pem${issuer}`;
    execFileSync("openssl", line.split(" "), { cwd: dir.path, stdio: "pipe" });
  }
  const [private_key, root_cert] = ["key", "pem"].map((end) => readFileSync(join(dir.path, `mesh.${end}`), "utf8"));
  const { files } = await (await testAuthority(dir.path)).issue("server.dc1.consul");
  for (const runtime of RUNTIMES) {
    const server = await ConfiguredAgent.create(dir.path, `server-${runtime}`, runtime);
    const { ports } = await ConfiguredAgent.create(dir.path, "unused", runtime);
    const client = new ConfiguredAgent(dir.path, `client-${runtime}`, runtime, {
      ...ports,
      server: server.ports.server,
    });
    agents.push(server, client);
    server
      .configure({
        server: true,
        bootstrap_expect: 1,
        encrypt,
        tls: { defaults: files, internal_rpc },
        auto_encrypt: { allow_tls: true },
        connect: { ca_config: { private_key, root_cert } },
      })
      .start();
    await server.answers("/v1/catalog/nodes");
    client
      .configure({
        retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
        encrypt,
        tls: { defaults: { ca_file: files.ca_file, verify_outgoing: true }, internal_rpc },
        auto_encrypt: { tls: true },
      })
      .start();
    await client.answers("/v1/catalog/nodes");
    assert.equal((await client.send("PUT", "/v1/kv/a", "x")).text.trim(), "true", runtime);
    const { Roots } = JSON.parse((await client.send("GET", "/v1/connect/ca/roots")).text) as CaRoots;
    assert.equal(Roots[0]?.RootCert, root_cert);
  }
});
