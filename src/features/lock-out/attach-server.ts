// The feature on a server from `init`. A client agent never loads this.
import type { Agent } from "../../agent/agent.ts";
import { signers } from "../init/keys/signer.ts";
import { rotators } from "./endpoints.ts";
import { step, survey } from "./step.ts";

/** Lets the server run a lock-out, and take its datacenter through the phases of one that runs elsewhere. */
export function attachServer(agent: Agent): void {
  const signer = signers.get(agent)!;
  rotators.set(agent, {
    survey: (excluded) => survey(agent, signer.keeper, excluded),
    step: (...asked) => step(agent, signer.keeper, ...asked),
    lockOut: async (...asked) => (await import("./lock-out.ts")).lockOut(agent, signer, ...asked),
  });
}
