// The errors of routing. Those that clients match on have Consul's texts.
import { type ErrorSubcode, OperationalError } from "../types/error.ts";

/** The error for a call that no agent would send. */
export const malformedCall = (): OperationalError =>
  new OperationalError("invalid-request", "a call between agents is malformed");

/** @param advice why there is no leader and what to do, if that is known. */
export const noLeader = (advice = "", subcode?: ErrorSubcode): OperationalError =>
  new OperationalError("no-leader", advice === "" ? "No cluster leader" : `No cluster leader: ${advice}`, { subcode });

/** A server cannot use its store yet. The code makes its caller try another server. */
export const notCaughtUp = (): OperationalError =>
  new OperationalError("unreachable", "No cluster leader: the server has not caught up since its start", {
    subcode: "not-caught-up",
  });

/** True for a server's `notCaughtUp`. */
export const isNotCaughtUp = ({ subcode }: OperationalError): boolean => subcode === "not-caught-up";

/** A call has reached another server or cluster than it was meant for. Nothing was done. */
export const wrongServer = (message: string): OperationalError =>
  new OperationalError("unreachable", message, { subcode: "wrong-server" });

/** A request for the leader reached another server. Nothing was done. */
export const notLeader = (): OperationalError => new OperationalError("not-leader", "node is not the leader");

/** A client agent has no server to forward to. */
export const noServers = (): OperationalError =>
  new OperationalError(
    "no-leader",
    "No known Consul servers: none is a member of the datacenter, or none can be reached",
  );

/** The requested datacenter is unknown. */
export const noPath = (): OperationalError => new OperationalError("no-path-to-datacenter", "No path to datacenter");

/** Why a read-only server refuses a write. */
export const READ_ONLY = "This agent shows a backup and is read-only";
