// Our sidecar and Consul's built-in proxy call each other. It needs `consul` on the PATH, such as conda-forge's.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment } from "../../support/process.ts";
import { firstBytes, intentions, Site, tcpApp } from "./mesh.ts";

const skip = spawnSync("consul", ["version"]).status !== 0 && "there is no consul on the PATH";

test("Consul's proxy and our sidecar talk in both directions", { skip }, async (t) => {
  const site = await Site.start({ config: { default_intention_policy: "deny" } });
  t.after(() => site.stop());
  const [toOurs, toTheirs] = (await freePorts(2)) as [number, number];
  const calls = (DestinationName: string, LocalBindPort: number) => ({
    Upstreams: [{ DestinationName, LocalBindPort }],
  });
  // Without an address of its own, Consul's proxy would listen on all of them.
  await site.register(
    { Name: "theirs", Port: await site.serve(tcpApp("theirs")) },
    { ...calls("ours", toOurs), Config: { bind_address: "127.0.0.1" } },
  );
  await site.sidecar({ Name: "ours", Port: await site.serve(tcpApp("ours")) }, calls("theirs", toTheirs));
  const env = childEnvironment({ CONSUL_HTTP_ADDR: site.agent.base, CHECKPOINT_DISABLE: "1" });
  const proxy = spawn("consul", ["connect", "proxy", "-sidecar-for", "theirs"], { env, stdio: "ignore" });
  t.after(() => proxy.kill("SIGKILL"));

  for (const action of ["allow", "deny", "allow"]) {
    await site.write(intentions("ours", { theirs: action }), intentions("theirs", { ours: action }));
    for (const [port, name] of [
      [toOurs, "ours"],
      [toTheirs, "theirs"],
    ] as const)
      await eventually(
        `${action} to ${name}`,
        async () => (await firstBytes(port)) === (action === "allow" ? name : ""),
      );
  }
  assert.equal(proxy.exitCode, null);
  await site.assertNothingRejected();
});
