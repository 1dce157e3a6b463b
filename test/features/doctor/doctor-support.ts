// Runs `doctor` and its remedies against a cluster in memory.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { DoctorReport } from "../../../src/doctor/build-report.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { runCli } from "../../support/commands.ts";

/** Runs a command line as `doctor` prints it. `more` replaces parts of its `Io`. */
export async function type(node: Node, line: string, more: object = {}) {
  const io = Object.assign(new FakeIo(line.replace(/^proconsul /, "").split(" ")), more);
  Object.defineProperty(io, "fetch", {
    value: (url: string, init: RequestInit) => node.running!.fetch(new Request(url, init), "127.0.0.1"),
  });
  return { code: await node.cluster.run(runCli(io)), out: io.out, err: io.err };
}

export const examine = async (node: Node): Promise<DoctorReport> =>
  JSON.parse((await type(node, "doctor -format=json")).out);

export async function found(node: Node, check: string): Promise<DoctorReport["Findings"][number]> {
  const report = await examine(node);
  const finding = report.Findings.find(({ Check }) => Check === check);
  assert.ok(finding, `no finding of ${check} in ${JSON.stringify(report)}`);
  return finding;
}

export async function three(t: TestContext, options: Cluster["options"] = {}) {
  const cluster = await Cluster.start(3, options);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(15_000);
  return { cluster, leader, nodes: cluster.nodes as [Node, Node, Node] };
}
