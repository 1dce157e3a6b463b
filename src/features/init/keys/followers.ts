// How a lock-out and `doctor` reach an agent's keys. Agents that are not from `init` load their routes too, so those
// routes look the keeper up here, and do not import keeper.ts.
import type { LockOutFacts } from "../../../doctor/facts.ts";
import type { RotationProgress } from "./rotation.ts";

/** Says that the server at `address` has a rotation that is this far. It holds no secret. */
export interface RotationNotice {
  readonly address: string;
  readonly progress: RotationProgress;
}

/** An agent that follows the rotations of its datacenter. */
export interface Follower {
  /** The CA's certificate. */
  authority(): string;
  /** Fetches the rotation from the server that the notice names, unless this agent has it already. */
  notice(notice: RotationNotice): Promise<void>;
  /** Null before the first lock-out. */
  facts(): LockOutFacts | null;
}

/** By agent. Every agent from `init` has one, and no other agent does. */
export const followers: WeakMap<object, Follower> = new WeakMap();
