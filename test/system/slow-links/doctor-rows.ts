// Somebody who sees only `doctor` can tell a thin link from a slow disk and from a starved server.
// test/sim/bounds checks how exact the figures are.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import type { DoctorReport } from "../../../src/doctor/build-report.ts";
import { eventually, eventuallyWorks, pace } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { startFirst, startSecond } from "./federation-rows.ts";
import { ask, beside, fill, get, listFilled, put, raftFigure } from "./requests.ts";
import { type Row, TOOL } from "./scene.ts";

const NODE: Row["setups"] = [{ runtime: "node" }];

const doctor = (agent: ServerProcess): Promise<DoctorReport> =>
  new Promise((resolve, reject) => {
    execFile(process.execPath, [TOOL, "doctor", "-format=json", `-http-addr=${agent.base}`], (error, output) =>
      output === "" ? reject(error) : resolve(JSON.parse(output)),
    );
  });

const speedIn = ({ Findings }: DoctorReport): string[] =>
  Findings.filter(({ Check }) => Check === "speed").map(({ Problem }) => Problem);

/**
 * Waits until this is the only finding of its check, since a busy machine may add true ones. No port may be blamed.
 * @param fillLink runs before each look, because an agent discards the rates that it measured while short of CPU
 */
async function onlyFinding(agent: ServerProcess, says: RegExp, fillLink?: () => Promise<unknown>): Promise<void> {
  let problems: string[] = [];
  await eventually(
    () => `only ${says} in ${JSON.stringify(problems)}`,
    async () => {
      await fillLink?.();
      const report = await doctor(agent);
      assert.deepEqual(
        report.Findings.filter(({ Check }) => Check === "peer-ports"),
        [],
      );
      problems = speedIn(report);
      return problems.length === 1 && says.test(problems[0]!);
    },
  );
}

async function gauge(server: ServerProcess, name: string, labels: object): Promise<number | undefined> {
  type Gauges = { Gauges: { Name: string; Value: number; Labels: object }[] };
  return (await get<Gauges>(server, "agent/metrics")).Gauges.find(
    ({ Name, Labels }) => Name.endsWith(name) && JSON.stringify({ ...Labels, ...labels }) === JSON.stringify(Labels),
  )?.Value;
}

const thinFollower: Row = {
  title: "doctor, the log and the metrics name a thin link to a follower, until it is mended",
  usual: "bun",
  async play(scene) {
    const { leader, followers } = await scene.threeServers();
    const [thin, other] = followers;
    await scene.links.between([thin], [leader, other], { kbits: 2000, roundTripMs: 50 });
    let filledAt = 0;
    const keepBehind = async (): Promise<void> => {
      if ((await raftFigure(thin, "applied_index")) < filledAt) return;
      await fill(leader, 5_000_000);
      filledAt = await raftFigure(leader, "applied_index");
    };
    await onlyFinding(
      other,
      new RegExp(
        `^The link between ${leader.name} and ${thin.name} is thin: its round trip is \\d+ ms, and it carried [\\d.]+ [kM]bit/s to ${thin.name}.* Writes wait for this link`,
      ),
      keepBehind,
    );
    assert.match(leader.log, new RegExp(`a link is slow.*${thin.name} is thin.* lacks \\d+ log entr`));
    await eventually("the gauge", () => gauge(leader, "link.send_rate", { server: thin.name }));

    await scene.links.between([thin], [leader, other], {});
    await eventually("no finding", async () => {
      await fill(leader, 5_000_000);
      return !speedIn(await doctor(other))
        .join()
        .includes("The link");
    });
  },
};

const slowDisk: Row = {
  title: "doctor names a slow disk, and no link",
  setups: [{ runtime: "node", canSicken: true }],
  async play(scene) {
    const { leader, followers } = await scene.threeServers();
    await followers[0].sicken({ syncDelayMs: 400 });
    await beside([() => put(leader, "large", randomBytes(400_000))], () =>
      onlyFinding(leader, new RegExp(`^The disk of ${followers[0].name} is slow`)),
    );
  },
};

const starvedServer: Row = {
  title: "doctor names a starved server, and neither its disk nor its link",
  setups: NODE,
  async play(scene) {
    const { leader, followers } = await scene.threeServers();
    const [starved] = followers;
    const stall = async (): Promise<void> => {
      await starved.signal("SIGSTOP");
      await pace(1200);
      await starved.signal("SIGCONT");
    };
    await beside([stall, () => put(leader, "large", randomBytes(400_000))], () =>
      onlyFinding(leader, new RegExp(`^${starved.name} is starved`)),
    );
    assert.doesNotMatch(leader.log, /a link is slow/);
  },
};

const ocean: Row = {
  title: "servers across an ocean are no finding, even under large writes, and those twice as far apart are one",
  setups: NODE,
  async play(scene) {
    const { leader, followers } = await scene.threeServers({ kbits: 100_000, roundTripMs: 280 });
    await fill(leader, 5_000_000);
    for (const follower of followers) {
      await listFilled(follower, 100);
      await eventually("the gauge", () => gauge(leader, "link.round_trip_ms", { server: follower.name }));
    }
    const index = await raftFigure(leader, "last_log_index");
    await eventually("all have the values", async () => (await raftFigure(followers[1], "applied_index")) >= index);
    assert.doesNotMatch(speedIn(await doctor(leader)).join(), /The link/);
    assert.doesNotMatch(scene.logs(), /a link is slow/);

    await scene.links.between([followers[0]], [leader], { roundTripMs: 600 });
    await onlyFinding(leader, new RegExp(`and ${followers[0].name} is distant: its round trip is \\d`));
  },
};

const thinDatacenter: Row = {
  title: "doctor and the metrics name a thin link to another datacenter",
  setups: NODE,
  async play(scene) {
    const dc1 = await startFirst(scene);
    const count = await fill(dc1, 1_000_000);
    const dc2 = await startSecond(scene, dc1, { kbits: 1000, roundTripMs: 150 });
    await eventuallyWorks("dc2 reaches dc1", () => get(dc2, "kv/ready?dc=dc1"));
    await onlyFinding(
      dc2,
      /^The link between \S+\.dc2 and \S+\.dc1 is thin.* to \S+\.dc2.* requests to dc1 are slow/,
      () => listFilled(dc2, count, "&dc=dc1"),
    );
    await eventually("the gauge", () => gauge(dc2, "link.receive_rate", { datacenter: "dc1" }));
  },
};

const thinClient: Row = {
  title: "doctor at a client agent names its thin link, which adds no metric at the server",
  setups: NODE,
  async play(scene) {
    const leader = await startFirst(scene);
    const client = await scene.clientAgent({ leader });
    await scene.links.between([leader], [client], { kbits: 500, roundTripMs: 30 });
    await onlyFinding(client, /^The link between client and \S+ is thin.* Large requests at client are slow/, () =>
      put(client, "large", randomBytes(400_000)),
    );
    assert.doesNotMatch(await (await ask(leader, "GET", "agent/metrics")).text(), /link\./);
  },
};

const thinSnapshots: Row = {
  title: "a snapshot through a client agent shows the rate of its link, in each direction",
  setups: [{ runtime: "node", isSecured: true }],
  async play(scene) {
    const leader = await startFirst(scene);
    await fill(leader, 1_200_000);
    const client = await scene.clientAgent({ leader });
    await scene.links.between([leader], [client], { kbits: 500, roundTripMs: 200 });
    const save = async () => (await ask(client, "GET", "snapshot")).bytes();
    await onlyFinding(client, /is thin: its round trip is [\d.]+ m?s, and it carried \d+ kbit\/s to client/, save);
    await onlyFinding(
      client,
      new RegExp(`it carried \\d+ kbit/s to ${leader.name} .* and \\d+ kbit/s to client`),
      async () => ask(client, "PUT", "snapshot", await save()),
    );
  },
};

export const DOCTOR_ROWS: readonly Row[] = [
  thinFollower,
  slowDisk,
  starvedServer,
  ocean,
  thinDatacenter,
  thinClient,
  thinSnapshots,
];
