// A person's own Envoy gets the healthy instances of a service over gRPC, with the output of `xds bootstrap -envoy`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { envoyUnavailable, startEnvoy } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { apiOf } from "./scene.ts";

test(
  "Envoy follows the instances of a service that is named in its own cluster",
  { skip: envoyUnavailable() },
  async (t) => {
    const [grpc] = await freePorts(1);
    const agent = await startAgentProcess(toolCommand("node"), { args: [`-grpc-port=${grpc}`] });
    t.after(() => agent.stop());
    const api = apiOf(agent.base);
    const envoy = await startEnvoy(JSON.parse(await api.run("xds", "bootstrap", "-envoy", "api")));
    t.after(() => envoy.stop());
    const has = async (expected: string): Promise<void> => {
      const hosts = async () => (await envoy.admin("/clusters")).match(/(?<=^api::).*::weight::\d+/gm) ?? [];
      await eventually(`Envoy has ${expected}`, async () => (await hosts()).sort().join() === expected);
    };
    await envoy.until("cluster.api.update_success", (count) => count > 0);

    // Envoy would reject them all because of one host name.
    await api.register("api", "named", 1000, { Address: "localhost" });
    await api.register("api", "a", 1001, { Weights: { Passing: 300, Warning: 1 } });
    await api.register("api", "same", 1001);
    await api.register("api", "b", 1002);
    await has("127.0.0.1:1001::weight::300,127.0.0.1:1002::weight::1");
    await api.maintain("a");
    await api.maintain("same");
    await has("127.0.0.1:1002::weight::1");
    await api.send("PUT", "agent/service/deregister/b");
    await has("");
    assert.match(await api.run("xds", "status"), /warning: target "api": no traffic goes to "named"/);
    assert.deepEqual(await envoy.rejections(), []);
    await api.assertNothingRejected();
  },
);
