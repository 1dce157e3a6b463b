// `tls.grpc.use_auto_cert`, with the certificate that an agent from `init` issues to itself.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "node:tls";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { freePorts } from "../../../support/ports.ts";
import { childEnvironment, toolCommand } from "../../../support/process.ts";

test("the TLS port presents the issued certificate only with use_auto_cert", async (t) => {
  const dir = temporaryDir();
  const [port, ...others] = await freePorts(7);
  const ports = ["http", "https", "dns", "server", "serf-lan", "serf-wan"].map(
    (name, at) => `-${name}-port=${others[at]}`,
  );
  const [program, ...tool] = toolCommand("node") as [string, ...string[]];
  const config = join(dir.path, "config");
  const env = childEnvironment();
  const places = [`-config-dir=${config}`, `-data-dir=${dir.path}/data`, "-advertise=127.0.0.1", "-bind=127.0.0.1"];
  execFileSync(program, [...tool, "init", ...places, ...ports], { env });
  const agent = spawn(program, [...tool, "agent", `-config-dir=${config}`, `-grpc-tls-port=${port}`], { env });
  t.after(async () => {
    if (agent.kill("SIGKILL")) await once(agent, "close");
    dir.remove();
  });
  let log = "";
  for (const stream of [agent.stdout, agent.stderr]) stream.on("data", (chunk) => (log += chunk));
  await eventually("the warning", () => /ports\.grpc_tls stays closed.*use_auto_cert/.test(log));
  writeFileSync(join(config, "grpc.hcl"), "tls { grpc { use_auto_cert = true } }");
  const token = readFileSync(join(dir.path, "data/management.token"), "utf8").trim();
  const reload = { method: "PUT", headers: { "X-Consul-Token": token } };
  await eventually("a reload", async () => (await fetch(`http://127.0.0.1:${others[0]}/v1/agent/reload`, reload)).ok);
  await eventually("the port opens", () => log.includes("Serving xDS"));
  const socket = connect({
    host: "127.0.0.1",
    port,
    ca: readFileSync(join(config, "tls/agent-ca.pem")),
    ALPNProtocols: ["h2"],
  });
  await once(socket, "secureConnect");
  assert.equal(socket.alpnProtocol, "h2");
  socket.destroy();
});
