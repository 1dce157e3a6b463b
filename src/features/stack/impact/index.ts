// Adds to a plan what its changes would do to routes, callers and tokens, and who has changed a record by hand.
import type { Transport } from "../../../client/transport.ts";
import type { MemoryAgent, StackPlan } from "../types.ts";
import { addAuthors } from "./authors.ts";
import { addCallerImpact } from "./callers.ts";
import { addRouteImpact } from "./routes.ts";
import { addTokenImpact } from "./tokens.ts";

/**
 * Pushes notes and stops. It only reads from `live`, and sends nothing for a plan that touches none of this.
 * @param input `after` and the agent of `startBefore` hold the entries, policies and roles, and are written to.
 * @throws ClientError if `live` fails, other than by refusing the token
 */
export async function addImpact(
  plan: StackPlan,
  input: { live: Transport; after: MemoryAgent; startBefore(): Promise<MemoryAgent> },
): Promise<void> {
  addCallerImpact(plan);
  await addAuthors(plan, input.live);
  await addTokenImpact(plan, input.live, input.after.transport);
  await addRouteImpact(plan, input);
}
