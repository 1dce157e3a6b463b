// Actions on the gossip keys: https://developer.hashicorp.com/consul/api-docs/operator/keyring
import { type Need, toRead, toWrite } from "../../acl/rights.ts";
import type { KeyringQuestion, KeyringReport } from "../keys/keyring-pool.ts";
import { type AgentAction, LOCAL_READ, LOCAL_WRITE } from "./action.ts";

const TIMEOUT_MS = 60_000;

const keyringNeeds = ({ operation }: KeyringQuestion): Need[] => [
  operation === "list" ? toRead("keyring") : toWrite("keyring"),
];

/** Lists the keys of all pools, or of this agent's LAN pool only. */
export const keyringList: AgentAction<{ relayFactor: number; isLocal: boolean }, KeyringReport[]> = {
  ...LOCAL_READ,
  name: "keyring.list",
  needs: () => [toRead("keyring")],
  run: ({ keyring }, { relayFactor, isLocal }, { asker }) => keyring.list(relayFactor, isLocal, asker),
};

/** Installs, uses or removes a key in all pools. */
export const keyringChange: AgentAction<KeyringQuestion, void> = {
  ...LOCAL_WRITE,
  name: "keyring.change",
  needs: keyringNeeds,
  run: ({ keyring }, question, { asker }) => keyring.change(question, asker),
};

/** Has a server run an operation in the WAN pool and in the LAN pool of every datacenter. */
export const keyringInAllPools: AgentAction<KeyringQuestion, KeyringReport[]> = {
  kind: "action",
  at: "server",
  isWrite: true,
  name: "keyring.all-pools",
  needs: keyringNeeds,
  timeoutMs: TIMEOUT_MS,
  run: ({ keyring }, question, { asker }) => keyring.inAllPools(question, asker),
};

/** Has a server run an operation in its LAN pool. Every operation can safely be repeated. */
export const keyringInLanPool: AgentAction<KeyringQuestion, KeyringReport> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "keyring.lan-pool",
  needs: keyringNeeds,
  timeoutMs: TIMEOUT_MS,
  run: ({ keyring }, question) => keyring.inLanPool(question),
};
