// A far witness costs no election, and entries and snapshots cross a thin link to or from it once.
import type { ProgressStatus } from "../../../src/raft/types.ts";
import { SHORT_LOG, THINNEST, type Trial } from "./lab.ts";

const BYTES = 600_000;
const cluster = { servers: 2, witness: true } as const;

const takeOver = (by: "entries" | "snapshot", bug: string): Trial => ({
  title: `a server reads the ${by} of a leading witness once`,
  cluster,
  settings: by === "entries" ? {} : SHORT_LOG,
  finds: [bug],
  async run(lab) {
    const { leader, world } = lab;
    const [other] = lab.followers;
    other.crash();
    await lab.fill(BYTES);
    if (by === "snapshot") await lab.cutLog(world.witness!);
    leader.crash();
    lab.connect([world.witness!], THINNEST);
    world.start(other);
    await lab.carries(other, BYTES, () => lab.until(() => world.leader === other));
  },
});

export const WITNESS_TRIALS: readonly Trial[] = [
  {
    title: "an idle leader with a far witness outlasts its follower",
    cluster,
    finds: ["witness-silent-before-called"],
    async run(lab) {
      const { leader, world } = lab;
      lab.connect([world.witness!], THINNEST);
      const isUncalled = ({ lastContactMs, unansweredSinceMs }: ProgressStatus): boolean =>
        unansweredSinceMs === null && leader.clock.now() - lastContactMs > 10_000;
      await lab.until(() => leader.server!.raft.progress.some(isUncalled));
      await lab.withoutElection(async () => {
        lab.followers[0].crash();
        await lab.untilWorks(() => lab.ask(leader, "PUT", "kv/small", "x"));
      });
    },
  },
  {
    title: "large writes reach a witness once",
    cluster,
    finds: ["entries-sent-twice"],
    async run(lab) {
      const { leader } = lab;
      const witness = lab.world.witness!;
      lab.connect([witness], THINNEST);
      lab.followers[0].crash();
      await lab.untilWorks(() => lab.ask(leader, "PUT", "kv/small", "x"));
      await lab.withoutElection(() =>
        lab.carries(witness, BYTES, async () => {
          for (let at = 0; at < 3; at += 1) await lab.ask(leader, "PUT", `kv/large/${at}`, lab.noise(BYTES / 3));
        }),
      );
    },
  },
  {
    title: "a snapshot reaches a witness once",
    cluster,
    settings: SHORT_LOG,
    finds: ["snapshot-part-sent-twice"],
    async run(lab) {
      const agent = lab.world.witness!;
      const heal = lab.cut(agent);
      await lab.fill(BYTES);
      await lab.cutLog();
      // The simulated TCP goes on sending a call that was given up, until this is over.
      await lab.world.sleep(30_000);
      const { lastIndex } = lab.leader.server!.raft;
      lab.connect([agent], THINNEST);
      heal();
      await lab.carries(agent, BYTES, () => lab.until(() => agent.witness!.lastIndex >= lastIndex));
    },
  },
  takeOver("entries", "early-entries-refused"),
  takeOver("snapshot", "witness-part-deadline"),
];
