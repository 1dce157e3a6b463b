// The calls by which an agent has the servers work on the gossip keys.
import { type TokenSecret, type Need, toRead, toWrite } from "../../acl/rights.ts";
import type { ActionEndpoint } from "../../rpc/action.ts";
import type { KeyringQuestion, KeyringReport } from "./keyring-pool.ts";

const TIMEOUT_MS = 60_000;

interface KeyedAgent {
  readonly keyring: {
    inAllPools(question: KeyringQuestion, token: TokenSecret): Promise<KeyringReport[]>;
    inLanPool(question: KeyringQuestion): Promise<KeyringReport>;
  };
}

/** Listing needs read access, and every other operation write access. */
export const keyringNeeds = ({ operation }: KeyringQuestion): Need[] => [
  operation === "list" ? toRead("keyring") : toWrite("keyring"),
];

/** Has a server run an operation in the WAN pool and in the LAN pool of every datacenter. */
export const keyringInAllPools: ActionEndpoint<KeyringQuestion, KeyringReport[], KeyedAgent> = {
  kind: "action",
  at: "server",
  isWrite: true,
  name: "keyring.all-pools",
  gateway: { route: null, values: null },
  isClosedAtGateway: true,
  needs: keyringNeeds,
  timeoutMs: TIMEOUT_MS,
  run: ({ keyring }, question, { token }) => keyring.inAllPools(question, token),
};

/** Has a server run an operation in its LAN pool. Every operation can safely be repeated. */
export const keyringInLanPool: ActionEndpoint<KeyringQuestion, KeyringReport, KeyedAgent> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "keyring.lan-pool",
  gateway: { route: "/v1/operator/keyring", writesIf: ({ operation }) => operation !== "list", values: null },
  needs: keyringNeeds,
  timeoutMs: TIMEOUT_MS,
  run: ({ keyring }, question) => keyring.inLanPool(question),
};
