// docs/way-in.md as it is written, with ACLs and real Envoys. Only its ports, its addresses and its folder change.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { request } from "node:https";
import { isIP } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, toolCommand } from "../../support/process.ts";
import { testAuthority } from "../../support/test-authority.ts";
import { httpApp, Site } from "./mesh.ts";

const ROOT = "a4c1f0de-0000-4000-8000-000000000003";
const PAGE = readFileSync(new URL("../../../docs/way-in.md", import.meta.url), "utf8");
const blocks = (language: string): string[] =>
  Array.from(PAGE.matchAll(new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``, "g")), ([, block]) => block!);

test("a sidecar with a router by host is a way in, with TLS", { skip: envoyUnavailable() }, async (t) => {
  const dir = temporaryDir();
  const configDir = join(dir.path, "config");
  mkdirSync(configDir);
  const [https, sites, own] = (await freePorts(3)) as [number, number, number];
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
  const site = await Site.start({
    config: { acl, ports: { sidecar_min_port: own, sidecar_max_port: own } },
    args: [`-config-dir=${configDir}`],
    token: ROOT,
  });
  t.after(() => site.stop().finally(dir.remove));
  const run = (line: string, input = "", code = 0) => {
    const [program, ...first] = toolCommand("node");
    const env = childEnvironment({ CONSUL_HTTP_ADDR: site.agent.base, CONSUL_HTTP_TOKEN: ROOT });
    const { status, stderr } = spawnSync(program!, [...first, ...line.split(" ").slice(1)], { env, input });
    assert.equal(status, code, `${line}: ${stderr}`);
    return String(stderr);
  };
  const { SecretID } = await eventually("ACLs work", () =>
    site.ask("PUT", "acl/token", { ServiceIdentities: [{ ServiceName: "edge" }] }).catch(() => null),
  );
  const [defaults, router, edge] = blocks("hcl") as [string, string, string];
  const [reload, allow, start] = blocks("sh")[0]!.split("\n") as [string, string, string];
  run("proconsul config write -", defaults);
  // The edge has clusters of its own, and must keep the collector of this entry.
  const manual = readFileSync(new URL("../../../docs/operating/xds.md", import.meta.url), "utf8");
  let spans = "";
  const collector = createServer((request, reply) => {
    request.on("data", (chunk) => (spans += chunk)).on("end", () => reply.writeHead(202).end());
  });
  run(
    "proconsul config write -",
    /```hcl\n([^]*?)```/.exec(manual)![1]!.replace("9411", `${await site.serve(collector)}`),
  );
  for (const Name of ["shop", "api"]) await site.sidecar({ Name, Port: await site.serve(httpApp(Name)) });
  assert.equal(run("proconsul config write -", router), "");
  const authority = await testAuthority(dir.path);
  const { files } = await authority.issue("shop.example.com");
  const local = edge
    .replace('name = "edge"', `name = "edge"\naddress = "127.0.0.1"\ntoken = "${SecretID}"`)
    .replaceAll("9080", `${sites}`)
    .replace('"0.0.0.0", "port_value": 8443', `"127.0.0.1", "port_value": ${https}`)
    .replace("/etc/edge/cert.pem", files.cert_file)
    .replace("/etc/edge/key.pem", files.key_file);
  writeFileSync(join(configDir, "edge.hcl"), local);
  run(reload);
  run(allow);
  await site.envoyFor(/^proconsul connect envoy -sidecar-for (\w+) -admin-bind \S+$/.exec(start)![1]!, own, SecretID);

  const get = async (name: string, more: object = {}) => {
    const headers = { host: `${name}.example.com:${https}`, ...more };
    const ca = readFileSync(authority.file);
    const options = { host: "127.0.0.1", port: https, servername: "shop.example.com", ca, headers, agent: false };
    const [reply] = await once(request(options).end(), "response");
    const body = await text(reply);
    return { status: reply.statusCode, ...(reply.statusCode === 200 && JSON.parse(body)) };
  };
  await eventually("the shop answers", async () => (await get("shop")).name === "shop");
  const { headers } = await get("shop", { "x-forwarded-client-cert": "forged" });
  assert.equal(headers["x-forwarded-proto"], "https");
  // For a caller on loopback, Envoy gives the machine's address.
  assert.notEqual(isIP(headers["x-forwarded-for"]), 0);
  assert.match(headers["x-forwarded-client-cert"], /^By=.*\/svc\/edge$/);
  assert.equal((await get("SHOP")).name, "shop");
  await eventually("the edge sends spans", () => spans.includes('"serviceName":"edge"'));
  assert.equal((await get("other")).status, 503);
  await eventually("the API denies", async () => (await get("api")).status === 403);
  run(allow.replace("shop", "api"));
  await eventually("the API answers", async () => (await get("api")).name === "api");
  assert.deepEqual((await site.status("edge"))!.Problems, []);
  assert.deepEqual((await site.ask("GET", "routes/health")).Problems, []);
  await site.assertNothingRejected();

  const pointer = /there are no gateways.*docs\/way-in\.md/;
  assert.match(run("proconsul config write -", 'Kind = "ingress-gateway"\nName = "in"'), pointer);
  assert.match(run("proconsul services register -name=in -kind=ingress-gateway"), pointer);
  assert.match(run("proconsul connect expose", "", 1), /gateways.*docs\/way-in\.md/);
  assert.match((await site.ask("GET", "xds/unobeyed")).Proxies[0].Problems[0].Message, pointer);
  await eventually("the log says so", () =>
    /service=in\b/.test(
      site.agent
        .log()
        .match(/.*way-in.*/g)
        ?.join() ?? "",
    ),
  );
});
