// Cross-datacenter scripts: servers that the WAN pool wrongly reports as failed, and key replication.
import type { Invocation } from "../../../src/cli/command.ts";
import { warnOfReplication } from "../../../src/cli/restore-warning.ts";
import type { Client } from "../../../src/client/client.ts";
import { encodeSnapshot } from "../../../src/server/snapshots/snapshot-store.ts";
import { text } from "../../../src/util/bytes.ts";
import { COPIED, COPY, SHARED } from "../federation/replicated.ts";
import { siteOf } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { World } from "../world.ts";
import type { Asked, Directed, Script } from "./script.ts";

const WAN_PATH = "/gossip/1/wan";
const FORWARD_PATH = "/rpc/1/forward";
/** Requests start more often than a reply takes, so some are always in flight. */
const ANSWER_MS = 1500;
const EVERY_MS = 250;

const LINK_MS = [5] as const;

/** Servers that still reply must stay in use, even if the WAN pool reports them as failed. */
export const hearsay: Directed = {
  name: "the WAN pools of two datacenters lose each other, and nothing else is lost",
  settings: { datacenters: 2, linkMs: LINK_MS },
  async run(script) {
    const [here, there] = script.worlds as [World, World];
    if (!(await script.federated())) return false;
    const agent = here.nodes[0]!;
    if (!(await script.done(agent, "PUT", `/v1/kv/x?dc=${there.datacenter}`, "0"))) return false;
    script.rule(
      { delayMs: () => ANSWER_MS },
      (from, _to, isReply, path) => isReply && path === FORWARD_PATH && siteOf(from) === 1,
    );
    const end = script.rule(
      { loss: 1 },
      (from, to, _isReply, path) => path === WAN_PATH && siteOf(from) !== siteOf(to),
    );
    const writes: Asked[] = [];
    const isGivenUp = (): boolean =>
      writes.length > 8 && here.nodes.every(({ running }) => failed(running, there.datacenter));
    for (let i = 0; i < 400 && !isGivenUp(); i += 1) {
      writes.push(script.ask(agent, "PUT", `/v1/kv/x?dc=${there.datacenter}`, String(i)));
      await script.pass(EVERY_MS);
    }
    const isComplete = isGivenUp();
    end();
    await script.pass(2 * ANSWER_MS);
    for (const { reply } of writes)
      if (reply?.status !== 200)
        script.world.found(
          "only who needs it is hurt",
          `a write whose way was well came to ${reply === undefined ? "nothing" : (reply?.body ?? "no answer")}`,
        );
    return isComplete;
  },
};

/** True if the agent considers all servers of a datacenter failed. */
function failed(running: World["nodes"][number]["running"], datacenter: string): boolean {
  const members = running?.agent.members(true).filter(({ Tags }) => Tags["dc"] === datacenter) ?? [];
  return members.length > 0 && members.every(({ Status }) => Status === FAILED);
}
const FAILED = 4;

/** A datacenter's committed keys under a prefix, with the prefix removed. */
function keysOf({ leader }: World, prefix: string): string {
  const rows = leader?.server?.state.kvList(prefix).value ?? [];
  return rows.map(({ Key, Value }) => `${Key.slice(prefix.length)}=${text(Value)}`).join();
}

async function copied(script: Script, from: World, to: World): Promise<boolean> {
  return script.until(() => keysOf(from, COPIED) === keysOf(to, COPY), COPIED_MS);
}
const COPIED_MS = 60_000;

/** A copy must match its source, whatever it contained before. */
export const copyBegins: Directed = {
  name: "key replication starts on a prefix that already has keys",
  settings: { datacenters: 2, linkMs: LINK_MS, isReplicating: true, isCopying: false },
  async run(script) {
    const [source, copy] = script.worlds as [World, World];
    if (!(await script.federated())) return false;
    const first = source.nodes[0]!;
    const other = copy.nodes[0]!;
    for (const name of ["a", "c"])
      if (!(await script.done(first, "PUT", `/v1/kv/${COPIED}${name}`, name))) return false;
    for (const name of ["b", "c"]) if (!(await script.done(other, "PUT", `/v1/kv/${COPY}${name}`, "old"))) return false;
    // Turn on key replication.
    script.world.scenario.settings.isCopying = true;
    for (const world of script.worlds)
      for (const agent of world.servers) if (!(await script.restart(agent))) return false;
    if (!(await script.federated())) return false;
    const isSame = await copied(script, source, copy);
    if (script.world.violation === null && !isSame)
      script.world.found(
        "progress",
        `${copy.datacenter} has ${keysOf(copy, COPY)} as its copy of ${keysOf(source, COPIED)}, ${COPIED_MS} ms after it was told`,
      );
    return isSame && keysOf(source, COPIED) !== "";
  },
};

/** What the command line prints before a restore at this agent. */
async function preview(script: Script, agent: SimAgent): Promise<string> {
  const asked = script.ask(agent, "GET", "/v1/operator/replication");
  await script.until(() => asked.reply !== undefined, 5000);
  const client = { operator: { replication: async () => JSON.parse(asked.reply?.body ?? "") } };
  let printed = "";
  const call = { io: { env: {} }, warn: (line: string) => void (printed += line) };
  await warnOfReplication(call as Invocation, client as Client);
  return printed;
}

/** Restored keys stay as they were restored, unless the preview has named their prefix. */
export const replicatedRestore: Directed = {
  name: "a datacenter that replicates keys is restored",
  settings: { datacenters: 2, linkMs: LINK_MS, isReplicating: true },
  async run(script) {
    const [first, second] = script.worlds as [World, World];
    if (!(await script.federated())) return false;
    const prefixes = [SHARED, COPY, "own/"];
    const write = async (value: string): Promise<boolean> =>
      (await script.done(first.nodes[0]!, "PUT", `/v1/kv/${SHARED}x`, value)) &&
      (await script.done(first.nodes[0]!, "PUT", `/v1/kv/${COPIED}x`, value)) &&
      (await script.done(second.nodes[0]!, "PUT", "/v1/kv/own/x", value)) &&
      script.until(() => prefixes.every((prefix) => keysOf(second, prefix) === `x=${value}`), COPIED_MS);
    if (!(await write("old"))) return false;
    const leader = second.leader as SimAgent;
    const { server, serverRole } = leader.running!.agent;
    const { appliedIndex: index, raft } = server;
    const point = { index, term: raft.term, ...raft.configurationAt(index) };
    const snapshot = encodeSnapshot(server.timers, point, server.state.snapshot());
    if (!(await write("new"))) return false;
    const warning = await preview(script, leader);
    let isRestored = false;
    void serverRole.restore(snapshot, { token: "", datacenter: "" }).then(() => (isRestored = true));
    if (!(await script.until(() => isRestored, 10_000))) return false;
    await script.pass(10_000);
    const undone = prefixes.filter((prefix) => keysOf(second, prefix) !== "x=old");
    for (const prefix of undone)
      if (!warning.includes(prefix)) script.world.found("a restore holds, or says so", `${prefix} was undone silently`);
    return undone.includes(SHARED);
  },
};

/** A write is applied once, even if its receiver restarts before replying and the network delivers it again. */
export const callComesAgain: Directed = {
  name: "a call is repeated after its receiver restarts",
  settings: { datacenters: 2, linkMs: LINK_MS },
  async run(script) {
    const [here, there] = script.worlds as [World, World];
    if (!(await script.federated())) return false;
    const { network } = script.world;
    const sent: { host: string; bytes: Uint8Array }[] = [];
    const { onSaid } = network;
    network.onSaid = (from, host, path, bytes, isReply) => {
      onSaid?.(from, host, path, bytes, isReply);
      if (!isReply && path === FORWARD_PATH && siteOf(host) === 1) sent.push({ host, bytes: bytes.slice() });
    };
    const valueThere = (): string => text(there.leader?.server?.state.kvGet("x").value?.Value ?? new Uint8Array(0));
    const end = script.rule({ loss: 1 }, (_from, _to, isReply, path) => isReply && path === FORWARD_PATH);
    script.ask(here.nodes[0]!, "PUT", `/v1/kv/x?dc=${there.datacenter}`, "first");
    const isDone = await script.until(() => valueThere() === "first", 5000);
    end();
    const [call] = sent;
    const receiver = there.servers.find(({ host }) => host === call?.host);
    if (!isDone || call === undefined || receiver === undefined || !(await script.restart(receiver))) return false;
    if (!(await script.done(receiver, "PUT", "/v1/kv/x", "second"))) return false;
    await script.until(() => valueThere() === "second", 5000);
    let isAnswered = false;
    void receiver.running?.peer(FORWARD_PATH, call.bytes, here.nodes[0]!.host).then(() => (isAnswered = true));
    await script.until(() => isAnswered, 10_000);
    if (script.world.violation === null && valueThere() !== "second")
      script.world.found("a write happens once", "a write came again after a restart, and undid a later one");
    return isAnswered;
  },
};

/** The scripts that need several datacenters. */
export const scripts: readonly Directed[] = [hearsay, copyBegins, replicatedRestore, callComesAgain];
