// Refuses the requests that the store may not serve while another system is the source of truth, as Consul is during a
// migration. The agent that was asked may then send them there.
import { FENCED } from "../state/commands/source-of-truth-fence.ts";
import type { StateStore } from "../state/store.ts";
import { refused } from "./consensus/proposal-errors.ts";

/** @throws OperationalError `migrating` if the store may not serve the endpoint now. */
export function checkFence(
  state: StateStore,
  endpoint: { readonly ignoresFence?: true | undefined },
  isWrite: boolean,
): void {
  if ((isWrite ? state.isFrozen : state.isClosed) && endpoint.ignoresFence !== true) throw refused(FENCED);
}
