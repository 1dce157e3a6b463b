// An invited Worker and its machines leave 0.8.0 in either order.
// Runner: every change
import { test } from "node:test";
import { startEdge } from "../../features/invited-worker/edge.ts";
import { follows, inviteEdge, started } from "../../features/invited-worker/linked.ts";
import { releasedWorker } from "./released-worker.ts";

for (const order of [
  ["Worker", "machines"],
  ["machines", "Worker"],
])
  test(`the link outlasts an upgrade of the ${order.join(", and then the ")}`, async (t) => {
    const [s1, edge] = await Promise.all([started(t, "s1", { isOld: true }), startEdge(t, {}, releasedWorker())]);
    const s2 = await started(t, "s2", { isOld: true, invitation: await s1.invite(s1.token, "-server") });
    const isLinked = async (): Promise<void> => {
      for (const server of [s1, s2])
        await server.until("the Worker answers", async () => {
          const { Workers } = (await server.api("GET", "agent/doctor", s1.token)).json ?? {};
          const isWell = server.command !== null || Object.keys(Workers?.[0] ?? {}).join() === "Name,Address";
          return isWell && (await server.api("GET", "catalog/nodes?dc=edge", s1.token)).json;
        });
      await follows(edge, s1);
    };
    await inviteEdge(s1, edge);
    await isLinked();
    for (const step of order) {
      if (step === "Worker") await edge.upgrade();
      else
        for (const server of [s2, s1]) {
          await server.stop();
          server.command = null;
          server.start();
          await server.untilNodes(s1.token, ["s1", "s2"]);
        }
      await isLinked();
    }
  });
