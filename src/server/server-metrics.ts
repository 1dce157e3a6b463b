// A server's metrics for requests, the log and the store, under Consul's names. They are created once, so the write
// path only adds numbers. https://developer.hashicorp.com/consul/docs/monitor/telemetry/agent
import type { Role } from "../raft/types.ts";
import { type Command, COMMANDS } from "../state/command.ts";
import { KEYED_SUFFIX } from "../endpoint/idempotent.ts";
import { CONFIG_ENTRY_KINDS } from "../types/config-entry-kinds.ts";
import { type Counter, type Labels, type Meter, pollShare, type Sample } from "../util/metric-instruments.ts";

/** The metric for each measured command endpoint. */
const ENDPOINTS: ReadonlyMap<string, readonly [name: string, help: string]> = new Map([
  ["kv.put", ["kvs.apply", "Time it takes to complete an update to the KV store"]],
  ["kv.put-expiring", ["kvs.apply", "Time it takes to complete an update to the KV store"]],
  ["kv.delete", ["kvs.apply", "Time it takes to complete an update to the KV store"]],
  ["txn.apply", ["txn.apply", "Time spent applying a transaction operation"]],
  ["catalog.register", ["catalog.register", "Time it takes to complete a catalog register operation"]],
  ["catalog.deregister", ["catalog.deregister", "Time it takes to complete a catalog deregister operation"]],
  ["session.create", ["session.apply", "Time spent applying a session update"]],
  ["session.destroy", ["session.apply", "Time spent applying a session update"]],
  ["session.renew", ["session.renew", "Time spent renewing a session"]],
  ["query.create", ["prepared-query.apply", "Time it takes to apply a prepared query update"]],
  ["query.update", ["prepared-query.apply", "Time it takes to apply a prepared query update"]],
  ["query.delete", ["prepared-query.apply", "Time it takes to apply a prepared query update"]],
  ["config-entry.set", ["config_entry.apply", "Time it takes to write a config entry"]],
  ["config-entry.delete", ["config_entry.delete", "Time it takes to delete a config entry"]],
  ["intention.set", ["intention.apply", "Time it takes to change an intention"]],
  ["intention.delete", ["intention.apply", "Time it takes to change an intention"]],
  ["acl.token-create", ["acl.token.upsert", "Time it takes to write a token"]],
  ["acl.token-update", ["acl.token.upsert", "Time it takes to write a token"]],
  ["acl.token-clone", ["acl.token.clone", "Time it takes to clone a token"]],
  ["acl.token-delete", ["acl.token.delete", "Time it takes to delete a token"]],
  ["acl.policy-set", ["acl.policy.upsert", "Time it takes to write a policy"]],
  ["acl.policy-delete", ["acl.policy.delete", "Time it takes to delete a policy"]],
  ["acl.role-set", ["acl.role.upsert", "Time it takes to write a role"]],
  ["acl.role-delete", ["acl.role.delete", "Time it takes to delete a role"]],
  ["acl.auth-method-set", ["acl.authmethod.upsert", "Time it takes to write an auth method"]],
  ["acl.auth-method-delete", ["acl.authmethod.delete", "Time it takes to delete an auth method"]],
  ["acl.binding-rule-set", ["acl.bindingrule.upsert", "Time it takes to write a binding rule"]],
  ["acl.binding-rule-delete", ["acl.bindingrule.delete", "Time it takes to delete a binding rule"]],
]);

/** The counters and samples that a server updates. */
export class ServerInstruments {
  readonly requests: Counter;
  readonly queries: Counter;
  readonly proposals: Counter;
  readonly commitTime: Sample;
  readonly sessionExpiry: Sample;
  readonly expiredKeys: Counter;
  readonly applyTime: Sample;
  /** Keyed by endpoint name. */
  readonly commands: ReadonlyMap<string, Sample>;
  readonly #applies = new Map<string, Sample>();
  readonly #roles: ReadonlyMap<Role, Counter>;
  readonly #snapshotCreated: readonly Sample[];
  readonly #snapshotPersisted: readonly Sample[];
  readonly #snapshotTaken: Sample;
  readonly #barriers: Counter;
  readonly #barrier: Sample;
  readonly #now: () => number;
  #electedMs = 0;

  constructor(meter: Meter, now: () => number) {
    this.#now = now;
    this.requests = meter.counter("rpc.request", "Counts requests that this server answered, including its own");
    this.queries = meter.counter("rpc.query", "Counts reads that this server answered");
    this.proposals = meter.counter("raft.apply", "Counts entries that were proposed to the log");
    this.commitTime = meter.sample("raft.commitTime", "Time it takes to commit a new entry to the log on the leader");
    this.sessionExpiry = meter.sample("session_ttl.invalidate", "Time it takes to destroy an expired session");
    this.expiredKeys = meter.counter("kvs.expired", "Counts the overdue keys that this server deleted as the leader");
    this.#barriers = meter.counter("raft.barrier", "Counts how often a new leader waited for earlier entries");
    this.#barrier = meter.sample("leader.barrier", "Time from winning an election to serving requests");
    this.applyTime = meter.sample("raft.fsm.apply", "Time it takes to apply an entry to the store");
    const samples = (names: string[], help: string): Sample[] => names.map((name) => meter.sample(name, help));
    this.#snapshotCreated = samples(
      ["raft.snapshot.create", "raft.fsm.snapshot"],
      "Time it takes to make a view of the store for a snapshot",
    );
    this.#snapshotTaken = meter.sample(
      "raft.snapshot.takeSnapshot",
      "Time it takes to take a snapshot and to write it",
    );
    this.#snapshotPersisted = samples(["raft.snapshot.persist", "fsm.persist"], "Time it takes to write a snapshot");
    this.commands = new Map(
      [...ENDPOINTS].flatMap(([endpoint, [name, help]]) => {
        const sample = meter.sample(name, help);
        return [endpoint, endpoint + KEYED_SUFFIX].map((each) => [each, sample] as const);
      }),
    );
    for (const { type, metric } of COMMANDS.values()) {
      const [name, op] = metric;
      const labels: Labels = op === undefined ? [] : [["op", op]];
      this.#applies.set(type, meter.sample(`fsm.${name}`, `Time it takes to apply one ${name} command`, labels));
    }
    for (const kind of CONFIG_ENTRY_KINDS)
      for (const op of ["upsert", "delete"]) {
        const help = "Time it takes to apply one config entry of this kind";
        this.#applies.set(`${op} ${kind}`, meter.sample(`fsm.config_entry.${kind}`, help, [["op", op]]));
      }
    const saturation = meter.sample("raft.thread.fsm.saturation", "Share of time spent applying entries, from 0 to 1");
    meter.poll(pollShare(saturation, () => ({ part: this.applyTime.totalSum, whole: now() })));
    const role = (name: Role): [Role, Counter] => [
      name,
      meter.counter(`raft.state.${name}`, `Counts how often this server became a ${name}`),
    ];
    this.#roles = new Map([role("leader"), role("candidate"), role("follower")]);
  }

  /** A command took `ms` to apply to the store. */
  applied(command: Command, ms: number): void {
    this.applyTime.add(ms);
    this.#applies.get(command.type)?.add(ms);
    if (command.type === "config.set") this.#applies.get(`upsert ${command.entry.Kind}`)?.add(ms);
    else if (command.type === "config.delete") this.#applies.get(`delete ${command.kind}`)?.add(ms);
  }

  /** Records how long it took to make a view of the store, and to write it. */
  snapshotTaken(createMs: number, persistMs: number): void {
    for (const sample of this.#snapshotCreated) sample.add(createMs);
    for (const sample of this.#snapshotPersisted) sample.add(persistMs);
    this.#snapshotTaken.add(createMs + persistMs);
  }

  /** This server was elected, and has now applied all earlier entries. */
  established(): void {
    this.#barriers.add(1);
    this.#barrier.add(this.#now() - this.#electedMs);
  }

  /** This server has a new role. */
  entered(role: Role, before: Role): void {
    // As in Consul, a candidacy starts with the pre-vote. Without a quorum it gets no further.
    if (role === "pre-candidate") this.#roles.get("candidate")?.add(1);
    else if (role !== "candidate" || before !== "pre-candidate") this.#roles.get(role)?.add(1);
    if (role === "leader") this.#electedMs = this.#now();
  }
}
