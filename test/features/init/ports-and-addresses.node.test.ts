// What `init` passes on to invited machines, and what it leaves to each start.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { expandTemplate } from "../../../src/config/address-template/address-template.ts";
import { findingTemplate } from "../../../src/config/address-template/find-address.ts";
import type { InterfaceAddress } from "../../../src/config/agent-config.ts";
import { Machine } from "./machines.ts";

const interfaces = (...all: string[]): InterfaceAddress[] =>
  ["lo=127.0.0.1", ...all].map((each) => {
    const [name = "", address = ""] = each.split("=");
    return { name, address, prefixBits: 24, loopback: name === "lo", defaultRoute: name === "wan0" };
  });

test("an address that init has found is found again", () => {
  const template = findingTemplate("10.0.0.1", interfaces("eth0=10.0.0.1"));
  const found = (...all: string[]): string => expandTemplate(template, interfaces(...all));
  assert.equal(found("docker0=172.17.0.1", "eth0=10.0.0.7", "eth0=10.0.0.1"), "10.0.0.1");
  assert.equal(found("wan0=10.1.0.1", "eth0=10.0.0.9", "eth0=10.0.0.7"), "10.0.0.9");
  assert.equal(found("docker0=172.17.0.1", "ens5=10.0.0.9"), "10.0.0.9");
  assert.equal(found("ens5=10.0.0.9", "wan0=10.1.0.1"), "10.1.0.1");
  assert.throws(() => found("ens5=10.0.0.9", "ens6=10.1.0.1"), /several others/);
  for (const early of [[], ["docker0=172.17.0.1"], ["eth0=169.254.3.4"]])
    assert.throws(() => found(...early), /Wait for the network/);
});

test("a client agent inherits the gRPC port, and returns after SIGTERM though its retry_join is gone", async (t) => {
  const s1 = await Machine.create(t, "s1");
  const c1 = await Machine.create(t, "c1");
  const { ports: spare } = await Machine.create(t, "spare");
  const founded = await s1.init(undefined, "-sidecars", `-grpc-port=${spare.http}`, `-grpc-tls-port=${spare.https}`);
  assert.equal(founded.code, 0, founded.err);
  s1.start();
  await s1.untilNodes(s1.token, ["s1"]);
  await s1.until("both gRPC ports are open", () => s1.log.match(/Serving xDS over gRPC/g)?.length === 2);
  await c1.setUp(await s1.invite(s1.token));
  assert.match(readFileSync(`${c1.configDir}/init.hcl`, "utf8"), new RegExp(`grpc = ${spare.http}\n`));
  await c1.untilNodes(s1.token, ["s1", "c1"]);

  const { token } = s1;
  const s2 = await Machine.create(t, "s2");
  await s1.api("PUT", "operator/autopilot/configuration", token, { ServerStabilizationTime: "1s" });
  await s2.setUp(await s1.invite(token, "-server"));
  await s1.until("s2 votes", async () => {
    const { text } = await s1.api("GET", "operator/raft/configuration", token);
    return text.split('"Voter":true').length === 3;
  });
  await s1.api("PUT", "agent/leave", token);
  await Promise.all([s1.exitCode(), c1.stop()]);
  await s2.untilNodes(token, ["s2"]);
  c1.start();
  await c1.untilNodes(token, ["s2", "c1"]);
});
