// Lists and changes the gossip keys of all datacenters (/v1/operator/keyring). A server runs the operation in its LAN
// pool and the WAN pool, and asks one server of each other datacenter to run it there. The report names every member
// that could not be reached.
import type { TokenSecret } from "../../acl/rights.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import { faultList } from "../../config/definitions/definition-decoder.ts";
import type { Timers } from "../../host/timers.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { OperationalError } from "../../types/error.ts";
import type { Random } from "../../util/random.ts";
import { toUserMap } from "../../util/user-map.ts";
import { checkedKey, type Encryption } from "./encryption.ts";
import { keyringInAllPools, keyringInLanPool } from "./keyring-calls.ts";
import { KeyringPool, type KeyringPoolOptions, type KeyringQuestion, type KeyringReport } from "./keyring-pool.ts";

/** The dependencies of `Keyring`. */
export interface KeyringDependencies {
  readonly config: Pick<AgentConfig, "datacenter" | "encryptVerifyIncoming" | "encryptVerifyOutgoing">;
  readonly encryption: Encryption;
  readonly platform: KeyringPoolOptions["platform"];
  readonly timers: Timers;
  readonly random: Random;
  readonly route: Pick<Route, "act" | "topology">;
  readonly lan: KeyringPoolOptions["pool"];
  /** Null if the agent is not in a WAN pool. */
  readonly wan: KeyringPoolOptions["pool"] | null;
}

/** The keyring operations of one agent. */
export class Keyring {
  readonly #options: KeyringDependencies;
  readonly #lan: KeyringPool;
  readonly #wan: KeyringPool | null;

  constructor(options: KeyringDependencies) {
    this.#options = options;
    const { config, lan, wan, encryption, platform, timers, random } = options;
    const shared = { encryption, platform, timers, random };
    const { datacenter } = config;
    this.#lan = new KeyringPool({ ...shared, pool: lan, scope: { kind: "lan", datacenter } });
    this.#wan = wan === null ? null : new KeyringPool({ ...shared, pool: wan, scope: { kind: "wan", datacenter } });
  }

  /** Answers another member's keyring query. Returns null for any other message. Never rejects. */
  answer(path: string, bytes: Uint8Array, isSealed: boolean): Promise<Uint8Array> | null {
    return this.#lan.answer(path, bytes, isSealed) ?? this.#wan?.answer(path, bytes, isSealed) ?? null;
  }

  /** Handles a keyring event from the LAN pool. */
  heard(payload: Uint8Array): void {
    void this.#lan.heard(payload, this.#options.config.encryptVerifyIncoming);
  }

  /**
   * Reports the keys of each pool: the WAN pool, this datacenter, then the others, nearest first.
   * @param isLocal report only this agent's LAN pool.
   * @throws OperationalError if there is no keyring.
   */
  async list(relayFactor: number, isLocal: boolean, token: TokenSecret): Promise<KeyringReport[]> {
    this.#refuseWithout();
    const question: KeyringQuestion = { operation: "list", key: "", relayFactor };
    return isLocal ? [await this.#lan.run(question)] : this.#askServer(question, token);
  }

  /** Runs an operation everywhere, on a server. @throws OperationalError for the removal of a key that is in use. */
  async inAllPools(question: KeyringQuestion, token: TokenSecret): Promise<KeyringReport[]> {
    this.#refuseWithout();
    this.#refuseInTheClear();
    if (question.operation === "remove")
      refuseInUse(await this.#all({ ...question, operation: "list" }, token), question.key);
    return this.#all(question, token);
  }

  /** Changes the keys everywhere. @throws OperationalError that lists where it failed and where it succeeded. */
  async change(question: KeyringQuestion, token: TokenSecret): Promise<void> {
    this.#refuseWithout();
    const reports = await this.#askServer({ ...question, key: checkedKey(question.key) }, token);
    const faults = reports.flatMap((report) => (report.Error === "" ? [] : faultsOf(report)));
    if (faults.length === 0) return;
    const done = reports.flatMap((report) => (report.Error === "" && report.NumNodes > 0 ? [nameOf(report)] : []));
    const where = done.length === 0 ? "No pool completed it." : `Done in ${done.join(", ")}.`;
    throw new OperationalError("refused", `${faultList(faults)}${where} It can be repeated`);
  }

  /** Runs an operation in this datacenter's LAN pool. A datacenter behind a gateway may have no key at all. */
  async inLanPool(question: KeyringQuestion): Promise<KeyringReport> {
    const { encryption, config } = this.#options;
    if (!encryption.enabled) return without(config.datacenter, "", "this datacenter's agents have no `encrypt` key");
    this.#refuseInTheClear();
    return this.#lan.run(question);
  }

  #askServer(question: KeyringQuestion, token: TokenSecret): KeyringReport[] | Promise<KeyringReport[]> {
    this.#refuseInTheClear();
    return this.#options.route.act(newRequest(keyringInAllPools, question, askedBy(token)));
  }

  #all(question: KeyringQuestion, token: TokenSecret): Promise<KeyringReport[]> {
    const { config, route } = this.#options;
    const others = route.topology.datacenters().filter((name) => name !== config.datacenter);
    return Promise.all([
      ...(this.#wan === null ? [] : [this.#wan.run(question)]),
      this.#lan.run(question),
      ...others.map(async (datacenter) => {
        try {
          return await route.act(newRequest(keyringInLanPool, question, { token, datacenter }));
        } catch (error) {
          return without(datacenter, (error as Error).message, "");
        }
      }),
    ]);
  }

  #refuseWithout(): void {
    const { enabled, closedBecause } = this.#options.encryption;
    if (closedBecause) throw new OperationalError("conflict", closedBecause);
    if (!enabled)
      throw new OperationalError("refused", "keyring is not enabled: the agent has no gossip encryption key (encrypt)");
  }

  /** Keys travel in ordinary calls, so those must be encrypted. */
  #refuseInTheClear(): void {
    const { encryptVerifyIncoming, encryptVerifyOutgoing } = this.#options.config;
    if (!encryptVerifyIncoming || !encryptVerifyOutgoing)
      throw new OperationalError(
        "refused",
        "keys can be listed or changed only when encrypt_verify_incoming and encrypt_verify_outgoing are on: otherwise they would be sent in the clear",
      );
  }
}

/** Builds a placeholder report for a datacenter that sent none. */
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

/** A member would be cut off if the others removed the key that it encrypts with. */
function refuseInUse(reports: readonly KeyringReport[], key: string): void {
  const users = reports.flatMap((report) => {
    const count = report.PrimaryKeys[key] ?? 0;
    return count === 0
      ? []
      : [`${nameOf(report)}: ${count}/${report.NumNodes} nodes encrypt with this key: use another one first`];
  });
  if (users.length > 0) throw new OperationalError("refused", `${faultList(users)}Nothing was removed anywhere`);
}
