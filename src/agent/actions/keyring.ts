// Actions on the gossip keys: https://developer.hashicorp.com/consul/api-docs/operator/keyring
import { toRead } from "../../acl/rights.ts";
import { keyringNeeds } from "../keys/keyring-calls.ts";
import type { KeyringQuestion, KeyringReport } from "../keys/keyring-pool.ts";
import { type AgentAction, LOCAL_READ, LOCAL_WRITE } from "./action.ts";

/** Lists the keys of all pools, or of this agent's LAN pool only. */
export const keyringList: AgentAction<{ relayFactor: number; isLocal: boolean }, KeyringReport[]> = {
  ...LOCAL_READ,
  name: "keyring.list",
  needs: () => [toRead("keyring")],
  run: ({ keyring }, { relayFactor, isLocal }, { token }) => keyring.list(relayFactor, isLocal, token),
};

/** Installs, uses or removes a key in all pools. */
export const keyringChange: AgentAction<KeyringQuestion, void> = {
  ...LOCAL_WRITE,
  name: "keyring.change",
  needs: keyringNeeds,
  run: ({ keyring }, question, { token }) => keyring.change(question, token),
};
