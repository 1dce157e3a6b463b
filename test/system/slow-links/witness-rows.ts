// Two servers, and a witness behind a thin link.
import assert from "node:assert/strict";
import { eventuallyWorks } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { carries, prepareWorker, SECRET, THIN } from "./edges.ts";
import { CUT } from "./links.ts";
import { CROSSES_ONCE } from "./overhead.ts";
import { fill, get, inBatches, listFilled, put, withoutElection } from "./requests.ts";
import type { Row, Scene } from "./scene.ts";

const BYTES = 600_000;
/** More than a witness keeps below a snapshot. */
const MANY_ENTRIES = 1300;
const SNAPSHOTS = { raft_snapshot_threshold: 1200, raft_snapshot_interval: "1s" };
const SETUPS = [{ runtime: "node" }] as const;

interface Group {
  readonly witness: ServerProcess;
  readonly leader: ServerProcess;
  readonly other: ServerProcess;
}

/** The links are still perfect. */
async function startGroup(scene: Scene, config = {}): Promise<Group> {
  const { address, start } = await prepareWorker(scene);
  const witness = await start({ WITNESS_FOR: "dc1" });
  const group = await scene.twoServers({
    witness: { address, token: SECRET },
    autopilot: { server_stabilization_time: "1s" },
    ...config,
  });
  await eventuallyWorks("the witness votes", async () => {
    const { FailureTolerance } = await get<{ FailureTolerance: number }>(
      group.servers[0]!,
      "operator/autopilot/health",
    );
    return FailureTolerance === 1;
  });
  const leader = await group.settled();
  return { witness, leader, other: group.servers.find((server) => server !== leader)! };
}

/** Leaves the witness with the only copy of some writes, and starts the server that lacks them. */
async function leaveWitnessAhead(
  scene: Scene,
  { witness, leader, other }: Group,
  write: () => Promise<unknown>,
): Promise<void> {
  await other.signal("SIGKILL");
  await eventuallyWorks("the leader can write", () => put(leader, "alone", "x"));
  await write();
  await leader.signal("SIGKILL");
  await scene.links.between([other], [witness], THIN);
  other.start();
}

async function writeForSnapshot(leader: ServerProcess): Promise<void> {
  await fill(leader, BYTES);
  await inBatches(MANY_ENTRIES, (at) => put(leader, "counter", String(at)));
}

const hasSentSnapshot = (leader: ServerProcess): Promise<unknown> =>
  eventuallyWorks("the witness has a snapshot", async () => leader.log.includes("snapshot sent"));

const takesOver = (server: ServerProcess): Promise<unknown> =>
  eventuallyWorks("the server takes over", async () => (await server.raft())?.state === "Leader");

export const WITNESS_ROWS: readonly Row[] = [
  {
    title: "a leader commits large writes with only a witness behind a thin link",
    setups: SETUPS,
    async play(scene) {
      const { witness, leader, other } = await startGroup(scene);
      await scene.links.between([leader, other], [witness], THIN);
      await other.signal("SIGKILL");
      await eventuallyWorks("the leader can write", () => put(leader, "alone", "x"));
      await withoutElection([leader], () =>
        carries(
          scene,
          [[leader], witness],
          BYTES,
          async () => {
            for (let at = 0; at < 3; at++) await put(leader, `large/${at}`, Buffer.alloc(BYTES / 3, at));
          },
          CROSSES_ONCE,
        ),
      );
      await scene.links.between([leader], [witness], CUT);
      await assert.rejects(put(leader, "lost", "x"));
      await eventuallyWorks("the log names the witness", async () =>
        leader.log.includes(`${witness.host}/witness/dc1: `),
      );
    },
  },
  {
    title: "a snapshot reaches a witness behind a thin link",
    setups: SETUPS,
    async play(scene) {
      const { witness, leader, other } = await startGroup(scene, { ...SNAPSHOTS, raft_trailing_logs: 1 });
      // A short cut would only delay the entries, which would then cross beside the snapshot.
      await witness.signal("SIGTERM");
      await writeForSnapshot(leader);
      await eventuallyWorks("the leader has a snapshot", async () => leader.log.includes("failed to send snapshot"));
      await scene.links.between([leader, other], [witness], THIN);
      const catchUp = (): Promise<unknown> => {
        witness.start();
        return hasSentSnapshot(leader);
      };
      await carries(scene, [[leader], witness], BYTES, catchUp, CROSSES_ONCE);
    },
  },
  {
    title: "a server reads entries from a witness that leads behind a thin link",
    setups: SETUPS,
    async play(scene) {
      const group = await startGroup(scene);
      const { witness, leader, other } = group;
      await leaveWitnessAhead(scene, group, () => fill(leader, BYTES));
      await carries(scene, [[witness], other], BYTES, () => takesOver(other), CROSSES_ONCE);
      await eventuallyWorks("it has the writes", () => listFilled(other, BYTES / 50_000).then(() => true));
    },
  },
  {
    title: "a server reads the snapshot of a witness that leads behind a thin link",
    setups: SETUPS,
    async play(scene) {
      const group = await startGroup(scene, SNAPSHOTS);
      const { witness, leader, other } = group;
      await leaveWitnessAhead(scene, group, () => writeForSnapshot(leader).then(() => hasSentSnapshot(leader)));
      await carries(scene, [[witness], other], BYTES, () => takesOver(other), CROSSES_ONCE);
      assert.equal(other.log.split("reading the snapshot of the witness").length - 1, 1, "it reads the snapshot once");
      await eventuallyWorks("it has the writes", () => listFilled(other, BYTES / 50_000).then(() => true));
    },
  },
];
