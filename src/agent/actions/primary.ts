// Actions that show and move the primary datacenter. The agent that was asked coordinates, with the request's token.
import { toRead, toWrite } from "../../acl/rights.ts";
import type { Origin } from "../../rpc/request.ts";
import type { JoinPreview } from "../../types/join-preview.ts";
import type { Agent } from "../agent.ts";
import { type AgentAction, LOCAL_READ, LOCAL_WRITE } from "./action.ts";
import {
  movePrimary,
  type PrimaryMoveAgent,
  planPrimaryMove,
  type PrimaryMoved,
  type PrimaryPlan,
  type PlannedDatacenter,
  seenDatacenters,
} from "./primary-move.ts";

const mover = ({ route, timers, platform }: Agent, { token }: Origin): PrimaryMoveAgent => ({
  route,
  timers,
  platform,
  token,
});

/** Asks every datacenter which one it regards as the primary. */
export const primarySurvey: AgentAction<null, PlannedDatacenter[]> = {
  ...LOCAL_READ,
  name: "primary.survey",
  needs: () => [toRead("operator")],
  run: (agent, _args, request) => seenDatacenters(mover(agent, request)),
};

/** Describes a move to a datacenter, and changes nothing. */
export const primaryPlan: AgentAction<string, PrimaryPlan> = {
  ...LOCAL_READ,
  name: "primary.plan",
  needs: () => [toRead("operator")],
  run: (agent, to, request) => planPrimaryMove(mover(agent, request), to),
};

/** Moves the primary. */
export const primaryMove: AgentAction<{ to: string; force: boolean }, PrimaryMoved> = {
  ...LOCAL_WRITE,
  name: "primary.move",
  needs: () => [toWrite("operator")],
  run: (agent, { to, force }, request) => movePrimary(mover(agent, request), to, force),
};

/** Says what this secondary would lose by copying its primary for the first time. */
export const primaryFollowPreview: AgentAction<null, JoinPreview> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "primary.follow-preview",
  gateway: { route: "/v1/operator/primary/follow", values: null },
  needs: () => [toWrite("acl")],
  run: ({ server: { federation } }) => federation.joinGuard.preview(federation.primary.Datacenter),
};

/**
 * Accepts the loss that `primaryFollowPreview` has shown, so that this secondary may copy its primary. It takes the
 * preview's digest.
 */
export const primaryFollow: AgentAction<string, JoinPreview> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "primary.follow",
  gateway: { route: "/v1/operator/primary/follow", values: null },
  needs: () => [toWrite("acl")],
  async run({ server: { federation } }, digest) {
    const preview = await federation.joinGuard.confirm(federation.primary.Datacenter, digest);
    federation.look(true);
    return preview;
  },
};
