// An invited Worker belongs to one cluster, until another one invites it.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { startEdge } from "./edge.ts";
import { follows, inviteEdge, started, type } from "./linked.ts";
import { Machine } from "../init/machines.ts";

test("a Worker knows its own cluster", async (t) => {
  const [s1, edge] = await Promise.all([started(t, "s1"), startEdge(t)]);
  await inviteEdge(s1, edge);
  await follows(edge, s1);
  const snapshot = `${s1.dir}/dc1.snap`;
  await type(s1, `recovery-file save ${s1.dir}/dc1.recovery`);
  await type(s1, `snapshot save ${snapshot}`);

  await t.test("it tells a rebuild that cannot reach the servers that they run", async (t) => {
    const copy = await Machine.create(t, "copy");
    await s1.stop();
    s1.start([`-config-dir=${s1.configDir}`, `-server-port=${copy.ports.server}`]);
    await follows(edge, s1);
    const { out, err } = await copy.init(undefined, `-rebuild=${s1.dir}/dc1.recovery`, `-snapshot=${snapshot}`);
    assert.match(out + err, /This is a rehearsal, because .* answer the Worker edge/);
  });

  await t.test("a new invitation gives it to another cluster", async (t) => {
    const heir = await started(t, "heir");
    await type(heir, `snapshot restore ${snapshot}`);
    await inviteEdge(heir, edge);
    await follows(edge, heir);
  });
});
