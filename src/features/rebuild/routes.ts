// /v1/operator/recovery-file, which Consul does not have. Every agent loads this file, so the work is done elsewhere.
import { type TokenSecret, toRead, toWrite } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { RecoveryFileFacts } from "../../doctor/facts.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { OperationalError } from "../../types/error.ts";
import { object, string } from "../../util/decode-json.ts";
import type { IssuedRecoveryFile } from "../init/keys/recovery-file.ts";

/** The leader's side of the file. */
export interface RecoveryIssuer {
  status(): RecoveryFileFacts;
  issue(token: TokenSecret): IssuedRecoveryFile;
  confirm(fingerprint: string): Promise<true>;
}

/** By agent. Only a server that `init` set up has one. */
export const recoveryIssuers: WeakMap<object, () => Promise<RecoveryIssuer>> = new WeakMap();

function issuerOf(agent: object): Promise<RecoveryIssuer> {
  const load = recoveryIssuers.get(agent);
  if (load !== undefined) return load();
  throw new OperationalError(
    "conflict",
    'A recovery file needs servers from "proconsul init", and the leader is not one',
  );
}

const ON_LEADER = { kind: "action", at: "leader", isClosedAtGateway: true } as const;

const status: AgentAction<null, RecoveryFileFacts> = {
  ...ON_LEADER,
  name: "recovery-file.status",
  gateway: { route: null, values: null },
  isWrite: false,
  needs: () => [toRead("operator")],
  run: async (agent) => (await issuerOf(agent)).status(),
};

/** Needs `acl = "write"`, like an invitation for a server, which reveals the same keys. */
const issue: AgentAction<null, IssuedRecoveryFile> = {
  ...ON_LEADER,
  name: "recovery-file.issue",
  gateway: { route: null, values: null },
  isWrite: true,
  needs: () => [toWrite("acl")],
  run: async (agent, _args, { token }) => (await issuerOf(agent)).issue(token),
};

const confirm: AgentAction<string, true> = {
  ...ON_LEADER,
  name: "recovery-file.confirm",
  gateway: { route: null, values: null },
  isWrite: true,
  needs: () => [toWrite("acl")],
  run: async (agent, fingerprint) => (await issuerOf(agent)).confirm(fingerprint),
};

/** The endpoints. */
export const recoveryEndpoints: readonly [typeof status, typeof issue, typeof confirm] = [status, issue, confirm];

const saved = object({ Fingerprint: string });

/** The routes. */
export const recoveryRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/recovery-file",
    params: [],
    summary: "Says whether the recovery file has been saved, and is up to date; not in Consul",
    handle: (c) => c.replyOf(status, null),
  },
  {
    method: "PUT",
    path: "/v1/operator/recovery-file",
    params: [],
    summary: "Makes the file with the keys that a rebuild needs; not in Consul",
    handle: (c) => c.replyOf(issue, null),
  },
  {
    method: "PUT",
    path: "/v1/operator/recovery-file/saved",
    params: [],
    summary: "Notes that the recovery file has been saved; not in Consul",
    handle: async (c) => c.replyOf(confirm, (await c.optionalJson(saved)).Fingerprint),
  },
];
