// The gossip keys of all datacenters, as one asks for them and changes them at any agent (/v1/operator/keyring): a server has its own
// LAN pool and the WAN pool do it, and one server of each other datacenter that one's LAN pool; a client has its server do so. What
// cannot be reached is in the report, by name; the others have done it.
import { decode, encode } from "../../codec/value.ts";
import { faultList } from "../../config/definitions/definition-decoder.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { PeerDoor } from "../../rpc/peer-door.ts";
import type { Route } from "../../rpc/route.ts";
import type { DatacenterRouter } from "../../rpc/datacenter-router.ts";
import { OperationalError } from "../../types/error.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { Random } from "../../util/random.ts";
import { checkedKey, type Encryption } from "./encryption.ts";
import { KeyringPool, type KeyringPoolOptions, type KeyringQuestion, type KeyringReport } from "./keyring-pool.ts";

/** What it works with. */
export interface KeyringOptions {
  readonly config: Pick<AgentConfig, "datacenter" | "encryptVerifyIncoming" | "encryptVerifyOutgoing">;
  readonly encryption: Encryption;
  readonly platform: KeyringPoolOptions["platform"];
  readonly timers: Timers;
  readonly random: Random;
  readonly route: Pick<Route, "toLeader">;
  /** Null at a client. */
  readonly router: DatacenterRouter | null;
  readonly lan: KeyringPoolOptions["pool"];
  /** Null where there is no WAN pool. */
  readonly wan: KeyringPoolOptions["pool"] | null;
}

const PATH = "/rpc/1/keyring";
const LAN_PATH = "/rpc/1/keyring-lan";
/** The paths that servers of other datacenters call. */
export const KEYRING_PATHS: readonly string[] = [LAN_PATH];
const TIMEOUT_MS = 60_000;

/** The keys, seen from one agent. */
export class Keyring {
  readonly #options: KeyringOptions;
  readonly #lan: KeyringPool;
  readonly #wan: KeyringPool | null;

  constructor(options: KeyringOptions) {
    this.#options = options;
    const { config, lan, wan, encryption, platform, timers, random } = options;
    const shared = { encryption, platform, timers, random };
    const { datacenter } = config;
    this.#lan = new KeyringPool({ ...shared, pool: lan, scope: { kind: "lan", datacenter } });
    this.#wan = wan === null ? null : new KeyringPool({ ...shared, pool: wan, scope: { kind: "wan", datacenter } });
  }

  /** Takes the calls of clients, and of servers of other datacenters. */
  serve(door: PeerDoor): void {
    door.serve(PATH, async (_from, body) => encode(await this.run(decode(body) as KeyringQuestion, false)));
    door.serve(LAN_PATH, async (_from, body) => encode(await this.#own(decode(body) as KeyringQuestion)));
  }

  /** Answers a query of another member of a pool; null for what is none. Never rejects. */
  answer(path: string, bytes: Uint8Array, isSealed: boolean): Promise<Uint8Array> | null {
    return this.#lan.answer(path, bytes, isSealed) ?? this.#wan?.answer(path, bytes, isSealed) ?? null;
  }

  /** An event of the LAN pool. */
  heard(payload: Uint8Array): void {
    void this.#lan.heard(payload, this.#options.config.encryptVerifyIncoming);
  }

  /**
   * A report for each pool: the WAN pool, this datacenter, then the others, nearest first.
   * @param isLocal this datacenter's LAN pool alone.
   * @throws OperationalError when there is no keyring, or a key is to be removed that somebody encrypts with.
   */
  async run(question: KeyringQuestion, isLocal: boolean): Promise<KeyringReport[]> {
    const { router, route } = this.#options;
    this.#refuseWithout();
    if (isLocal) return [await this.#lan.run(question)];
    this.#refuseInTheClear();
    if (router === null)
      return decode(await route.toLeader(PATH, encode(question), TIMEOUT_MS, noServer)) as KeyringReport[];
    if (question.operation === "remove") refuseInUse(await this.#all({ ...question, operation: "list" }), question.key);
    return this.#all(question);
  }

  /** The same, where what was not done is an error that says what was, and where. @throws OperationalError */
  async change(question: KeyringQuestion): Promise<void> {
    this.#refuseWithout();
    const reports = await this.run({ ...question, key: checkedKey(question.key) }, false);
    const faults = reports.flatMap((report) => (report.Error === "" ? [] : faultsOf(report)));
    if (faults.length === 0) return;
    const done = reports.flatMap((report) => (report.Error === "" && report.NumNodes > 0 ? [nameOf(report)] : []));
    const where = done.length === 0 ? "Nowhere was it done by all." : `Done in ${done.join(", ")}.`;
    throw new OperationalError("refused", `${faultList(faults)}${where} It can be repeated`);
  }

  /** This datacenter's LAN pool, for whoever may ask. One without a key has nothing to do: it is reached by a gateway. */
  async #own(question: KeyringQuestion): Promise<KeyringReport> {
    const { encryption, config } = this.#options;
    if (!encryption.enabled) return without(config.datacenter, "", "this datacenter's agents have no `encrypt` key");
    this.#refuseInTheClear();
    return this.#lan.run(question);
  }

  async #all(question: KeyringQuestion): Promise<KeyringReport[]> {
    const { config } = this.#options;
    const router = this.#options.router as DatacenterRouter;
    const others = router.datacenters().filter((name) => name !== config.datacenter);
    return Promise.all([
      ...(this.#wan === null ? [] : [this.#wan.run(question)]),
      this.#lan.run(question),
      ...others.map(async (name) => {
        try {
          return decode(await router.call(name, LAN_PATH, encode(question), TIMEOUT_MS, false)) as KeyringReport;
        } catch (error) {
          return without(name, (error as Error).message, "");
        }
      }),
    ]);
  }

  #refuseWithout(): void {
    if (!this.#options.encryption.enabled)
      throw new OperationalError("refused", "keyring is not enabled: the agent has no gossip encryption key (encrypt)");
  }

  /** Between servers keys go as everything does. */
  #refuseInTheClear(): void {
    const { encryptVerifyIncoming, encryptVerifyOutgoing } = this.#options.config;
    if (!encryptVerifyIncoming || !encryptVerifyOutgoing)
      throw new OperationalError(
        "refused",
        "keys are told, and changed, only when encrypt_verify_incoming and encrypt_verify_outgoing are on: they would go in the clear",
      );
  }
}

const noServer = (): never => {
  throw new OperationalError("no-leader", "a client agent leads nothing");
};

/** The report of a datacenter that has given none. */
const without = (Datacenter: string, Error: string, message: string): KeyringReport => ({
  WAN: false,
  Datacenter,
  Segment: "",
  Keys: toUserMap<number>([]),
  PrimaryKeys: toUserMap<number>([]),
  NumNodes: 0,
  Messages: toUserMap(message === "" ? [] : [[Datacenter, message]]),
  Error,
});

const nameOf = ({ WAN, Datacenter }: KeyringReport): string => (WAN ? "WAN" : `${Datacenter} (LAN)`);

const faultsOf = (report: KeyringReport): string[] => [
  `${nameOf(report)} error: ${report.Error}`,
  ...Object.entries(report.Messages).map(([node, message]) => `${nameOf(report)} ${node}: ${message}`),
];

/** A member that encrypts with a key that the others have no longer would be cut off. */
function refuseInUse(reports: readonly KeyringReport[], key: string): void {
  const users = reports.flatMap((report) => {
    const count = report.PrimaryKeys[key] ?? 0;
    return count === 0
      ? []
      : [`${nameOf(report)}: ${count}/${report.NumNodes} nodes encrypt with this key: use another one first`];
  });
  if (users.length > 0) throw new OperationalError("refused", `${faultList(users)}Nothing was removed anywhere`);
}
