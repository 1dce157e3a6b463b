// Creates, lists, deletes and spends invitations. Not in Consul.
import { toRead, toWrite } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import { type CommandEndpoint, everything, keyOf, noToken, type QueryEndpoint } from "../../endpoint/endpoint.ts";
import { itself } from "../../endpoint/gateway-checks.ts";
import { refused, valueOf } from "../../server/consensus/proposal-errors.ts";
import { noInvitation } from "../../state/commands/invitation.ts";
import { fold } from "../../state/row-key.ts";
import { type ErrorCode, invalid, OperationalError } from "../../types/error.ts";
import type { Invitation, InvitationTerms } from "../../types/invitation.ts";
import type { Join, JoinTokens, ServerAdmission } from "./joining/join-and-renew-calls.ts";
import type { Listed } from "./keys/rotation.ts";
import { workerTokens } from "../invited-worker/known-workers.ts";

/** What `invite create` asks for. */
export interface InvitationRequest extends InvitationTerms {
  ttlMs: number;
}

/** What `invite create -worker` asks for. */
export interface WorkerRequest {
  readonly Datacenter: string;
  readonly Address: string;
}

/** A stored invitation, or that of the Worker at this address. The ID of a Worker's is the accessor of its token. */
export type ListedInvitation = Invitation & { readonly Worker?: string };

/** What the leader grants to a machine. */
export interface MachineGrant extends Pick<InvitationTerms, "Server" | "Datacenter"> {
  readonly tokens: JoinTokens;
}

/** The leader's side of invitations and secrets. */
export interface Inviter {
  create(request: InvitationRequest, accessor: string): Promise<{ invitation: Invitation; text: string }>;
  createForWorker(request: WorkerRequest): Promise<{ ID: string; Invitation: string }>;
  use(join: Omit<Join, "wallMs">): Promise<MachineGrant>;
  admitServer(asked: ServerAdmission): Promise<readonly Listed[]>;
}

/** By agent. Only a server that `init` set up has one. */
export const inviters: WeakMap<object, Inviter> = new WeakMap();

function inviterOf(agent: object, refusal: ErrorCode): Inviter {
  const inviter = inviters.get(agent);
  if (inviter !== undefined) return inviter;
  throw new OperationalError(
    refusal,
    'Invitations need servers that were set up by "proconsul init", and the leader was not',
  );
}

const ON_LEADER = { kind: "action", at: "leader", isWrite: true } as const;

/** Needs `acl = "write"`, because an invitation for a server grants everything. */
export const invitationCreate: AgentAction<InvitationRequest, { invitation: Invitation; text: string }> = {
  ...ON_LEADER,
  name: "invitation.create",
  gateway: { route: "/v1/operator/invitation", values: null },
  needs: () => [toWrite("acl")],
  run: (agent, request, { token }) =>
    inviterOf(agent, "conflict").create(request, agent.gate.peek(token)?.accessorId ?? ""),
};

/** It grants everything too. */
export const invitationCreateForWorker: AgentAction<WorkerRequest, { ID: string; Invitation: string }> = {
  ...ON_LEADER,
  name: "invitation.create-for-worker",
  gateway: { route: "/v1/operator/invitations/worker", values: null },
  needs: () => [toWrite("acl")],
  run: (agent, request) => inviterOf(agent, "conflict").createForWorker(request),
};

/** A server asks with its configured replication token, so that the other servers can use that too. */
export const replicationTokenShare: AgentAction<null, void> = {
  ...ON_LEADER,
  name: "setup.share-replication-token",
  gateway: { route: null, values: null },
  isClosedAtGateway: true,
  needs: () => [toWrite("acl")],
  async run({ server, datacenter }, _args, { token }) {
    const id = server.state.aclTokenBySecret(token).value?.AccessorID ?? "";
    await server.write(
      { type: "setup.note-replication-token", id, datacenter, address: "" },
      "replication token configured",
    );
  },
};

/** The invitation's secret stands in for a token. */
export const invitationUse: AgentAction<Omit<Join, "wallMs">, MachineGrant> = {
  ...ON_LEADER,
  name: "invitation.use",
  gateway: { route: null, values: null },
  isClosedAtGateway: true,
  needs: noToken,
  run: (agent, join) => inviterOf(agent, "permission-denied").use(join),
};

/** The proof stands in for a token. */
export const serverAdmit: AgentAction<ServerAdmission, readonly Listed[]> = {
  ...ON_LEADER,
  name: "setup.admit-server",
  gateway: { route: null, values: null },
  isClosedAtGateway: true,
  needs: noToken,
  run: (agent, asked) => inviterOf(agent, "permission-denied").admitServer(asked),
};

/** All invitations, without the hashes of their secrets. */
export const invitationList: QueryEndpoint<null, readonly ListedInvitation[]> = {
  kind: "query",
  name: "invitation.list",
  gateway: { route: "/v1/operator/invitations" },
  needs: () => [toRead("acl")],
  visible: everything,
  run(state) {
    const read = state.invitations();
    const ofWorkers = workerTokens(state).map(({ AccessorID: ID, Datacenter, WorkerAddress: Worker, token }) => {
      const { CreateTime, CreateIndex, ModifyIndex } = token;
      const unused = { Server: false, Node: "", Uses: 1, UsedBy: [], CreatedBy: "", ExpirationTime: 0 };
      return { ...unused, ID, Datacenter, Worker, CreateTime, CreateIndex, ModifyIndex };
    });
    return { ...read, value: [...read.value, ...ofWorkers].map((each) => ({ ...each, SecretHash: "" })) };
  },
  key: () => keyOf("invitation.list"),
};

/** Deletes an invitation by its ID. */
export const invitationDelete: CommandEndpoint<string, true> = {
  kind: "command",
  name: "invitation.delete",
  gateway: { route: "/v1/operator/invitation/*", subject: itself, isWrite: true, values: null },
  needs: () => [toWrite("acl")],
  prepare({ state, federation, datacenter }, id) {
    if (workerTokens(state).some(({ AccessorID }) => AccessorID === fold(String(id)))) {
      if (federation.primary.Datacenter !== datacenter)
        throw invalid(`Only the primary can remove a Worker: add -datacenter=${federation.primary.Datacenter}`);
      return {
        command: { type: "acl.token-delete", id },
        reply(result) {
          valueOf(result);
          return true;
        },
      };
    }
    // Below format 3 there is none, and the command would be refused for its format version.
    if (!state.invitations().value.some(({ ID }) => ID === fold(String(id)))) throw refused(noInvitation(String(id)));
    return { command: { type: "invitation.delete", id }, reply: (result) => valueOf(result) as true };
  },
};
