// The actions of a lock-out. Every agent loads this file, so the work is done elsewhere. Not in Consul.
import { type TokenSecret, type Need, toRead, toWrite } from "../../acl/rights.ts";
import { type AgentAction, LOCAL_READ, LOCAL_WRITE } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import { invalid, OperationalError } from "../../types/error.ts";
import type { LockOutReport, LockOutRequest, MissedAgent } from "../../types/lock-out.ts";
import { followers, type RotationNotice } from "../init/keys/followers.ts";
import type { Excluded, RotationProgress, Rotation } from "../init/keys/rotation.ts";

/** Enough for 5,000 agents, of which a hundred do not answer. */
const STEP_MS = 300_000;

/** Who has the new keys in one datacenter. */
export interface Tally {
  readonly updated: number;
  readonly missed: readonly MissedAgent[];
  /** In a survey: the accessors of the replication tokens that this datacenter knows. */
  readonly replicationTokens?: readonly string[];
}

/** A server's part in a lock-out. */
export interface Rotator {
  survey(excluded: Excluded): Tally & { progress: RotationProgress };
  step(rotation: Rotation, token: TokenSecret): Promise<Tally>;
  lockOut(request: LockOutRequest, token: TokenSecret): Promise<LockOutReport>;
}

/** By agent. Only a server from `init` has one, which attach-server.ts sets. */
export const rotators: WeakMap<object, Rotator> = new WeakMap();

function partOf<T>(agent: Agent, parts: WeakMap<object, T>): T {
  const part = parts.get(agent);
  const { nodeName } = agent.config;
  if (!followers.has(agent))
    throw new OperationalError("conflict", `This needs agents from "proconsul init", and ${nodeName} is not one`);
  if (part !== undefined) return part;
  throw new OperationalError("conflict", `${nodeName} is a client agent. Send this to a server that you still trust`);
}

/** What a lock-out needs. */
export const LOCK_OUT_NEEDS: readonly Need[] = [toWrite("acl"), toWrite("operator"), toWrite("keyring")];

/** Runs a lock-out on the server that was asked. */
export const lockOutAction: AgentAction<LockOutRequest, LockOutReport> = {
  ...LOCAL_WRITE,
  name: "operator.lock-out",
  needs: () => LOCK_OUT_NEEDS,
  run(agent, request, { token, datacenter }) {
    if (datacenter !== "" && datacenter !== agent.datacenter)
      throw invalid(`Send this to a server of ${datacenter}, not to one of ${agent.datacenter}`);
    return partOf(agent, rotators).lockOut(request, token);
  },
};

/** The certificate of the agent CA. */
export const authorityRead: AgentAction<null, { Certificate: string }> = {
  ...LOCAL_READ,
  name: "agent.authority",
  needs: (_args, { config }) => [toRead("agent", config.nodeName)],
  run: (agent) => ({ Certificate: partOf(agent, followers).authority() }),
};

/** Tells a member to fetch a rotation. It needs no token, since the member fetches only from a verified server. */
export const rotationNotice: AgentAction<RotationNotice, void> = {
  ...LOCAL_WRITE,
  name: "rotation.notice",
  needs: noToken,
  timeoutMs: 12_000,
  run: (agent, notice) => partOf(agent, followers).notice(notice),
};

/** Both can be repeated, so they count as reads. */
const ON_SERVER = { kind: "action", at: "server", isWrite: false, isClosedAtGateway: true } as const;

/** Says whom a rotation would reach now, and how far the datacenter is. */
export const rotationSurvey: AgentAction<Excluded, ReturnType<Rotator["survey"]>> = {
  ...ON_SERVER,
  name: "rotation.survey",
  gateway: { route: null, values: null },
  needs: () => LOCK_OUT_NEEDS,
  run: (agent, excluded) => partOf(agent, rotators).survey(excluded),
};

/** Takes a datacenter through one phase. */
export const rotationStep: AgentAction<Rotation, Tally> = {
  ...ON_SERVER,
  name: "rotation.step",
  gateway: { route: null, values: null },
  needs: () => LOCK_OUT_NEEDS,
  timeoutMs: STEP_MS,
  run: (agent, rotation, { token }) => partOf(agent, rotators).step(rotation, token),
};
