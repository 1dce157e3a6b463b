// Agent processes with every verify setting on: WAN gossip, gateways, backups, HTTPS, DNS over TLS and automatic reloads.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "node:tls";
import { noise } from "../../../support/noise.ts";
import { eventually, RUNTIMES, temporaryDir } from "../../../support/process.ts";
import { testAuthority } from "../../../support/test-authority.ts";
import { ConfiguredAgent } from "./agent-process.ts";

const TOKEN = "gateway-token-for-a-test";
const STRICT = { verify_incoming: true, verify_server_hostname: true };
/** A question for the A record of dc1.node.consul, with its length prefix. */
const QUESTION = "\0\x21\0\x01\0\0\0\x01\0\0\0\0\0\0\x03dc1\x04node\x06consul\0\0\x01\0\x01";

for (const runtime of RUNTIMES)
  test(`three datacenters on ${runtime} work with verified TLS and a gossip key`, { timeout: 300_000 }, async (t) => {
    const { path: dir, remove } = temporaryDir();
    const authority = await testAuthority(dir);
    const create = async (datacenter: string) => {
      const agent = await ConfiguredAgent.create(dir, datacenter, runtime);
      t.after(() => agent.signal("SIGKILL"));
      const { files } = await authority.issue(`server.${datacenter}.consul`);
      const { https, dns_tls, gateway } = agent.ports;
      const tls = { defaults: { ...files, ...STRICT }, internal_rpc: { verify_gossip: true } };
      const secrets = { gateway_token: TOKEN, encrypt: Buffer.alloc(32, 1).toString("base64") };
      agent.configure({
        datacenter,
        server: true,
        bootstrap: true,
        ports: { https, dns_tls, gateway },
        tls,
        ...secrets,
      });
      return Object.assign(agent, { files });
    };
    const dc1 = await create("dc1");
    const dc2 = await create("dc2");
    const dc3 = await create("dc3");
    t.after(remove);
    dc1.configure({
      auto_reload_config: true,
      retry_join_wan: [`127.0.0.1:${dc2.ports.serf_wan}`],
      remote_datacenters: [{ name: "dc3", address: `https://127.0.0.1:${dc3.ports.gateway}`, token: TOKEN }],
    });
    for (const agent of [dc3, dc2, dc1]) agent.start();
    for (const name of ["dc1", "dc2", "dc3"]) await dc1.answers(`/v1/catalog/nodes?dc=${name}`, new RegExp(name));

    const client = { ...(await authority.issue("cli.dc1.consul")), ca: authority.pem, host: "127.0.0.1" };
    const session = connectHttp2(`https://127.0.0.1:${dc1.ports.https}`, client).on("error", () => {});
    const send = async (method: string, path: string, body?: Buffer): Promise<Buffer> => {
      const stream = session.request({ ":method": method, ":path": path }).end(body);
      const [[headers], reply] = await Promise.all([once(stream, "response"), buffer(stream)]);
      assert.equal(headers[":status"], 200, `${method} ${path}: ${reply.subarray(0, 300)}`);
      return reply;
    };
    const value = noise(500_000);
    for (const name of ["dc1", "dc2", "dc3"]) {
      for (const key of "abcd") await send("PUT", `/v1/kv/${key}?dc=${name}`, value);
      const backup = await send("GET", `/v1/snapshot?dc=${name}`);
      await send("DELETE", `/v1/kv/a?dc=${name}`);
      await send("PUT", `/v1/snapshot?dc=${name}`, backup);
      assert.ok(value.equals(await send("GET", `/v1/kv/a?raw&dc=${name}`)));
    }

    const renewed = await authority.issue("server.dc1.consul", { commonName: "renewed" });
    writeFileSync(dc1.files.cert_file, renewed.cert);
    writeFileSync(dc1.files.key_file, renewed.key);
    await eventually("the new certificate on the DNS port", async () => {
      const socket = connect({ ...client, port: dc1.ports.dns_tls });
      socket.write(QUESTION);
      const [answer] = (await once(socket, "data")) as [Buffer];
      assert.ok(answer.includes(Buffer.of(127, 0, 0, 1)));
      const { CN } = socket.getPeerCertificate().subject;
      socket.destroy();
      return CN === "renewed";
    });
    for (const name of ["dc2", "dc3"]) await send("GET", `/v1/kv/a?dc=${name}`);
    session.destroy();
  });

test("a reload cannot enable TLS on an agent that started without it", async (t) => {
  const { path: dir, remove } = temporaryDir();
  const agent = await ConfiguredAgent.create(dir, "plain", "node");
  t.after(() => agent.signal("SIGKILL").then(remove));
  agent.configure({ ports: { https: agent.ports.https } }).start();
  await agent.answers("/v1/agent/members");
  agent.configure({ tls: { defaults: { ca_file: (await testAuthority(dir)).file, verify_outgoing: true } } });
  assert.match((await agent.send("PUT", "/v1/agent/reload")).text, /restart the agent/);
});
