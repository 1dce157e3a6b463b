// A command holds every row that it deletes. So a store whose rows do not fit in memory empties a node in steps.
import type { Timers } from "../host/timers.ts";
import type { CatalogDeregister } from "../state/commands/catalog.ts";
import type { StateStore } from "../state/store.ts";

/** Other requests get a turn after this many removals. */
const REMOVALS_A_TURN = 32;

/** Removes the services and checks of a node. If it is cut short, the node is still there with the rest. */
export async function emptyNode(
  state: StateStore,
  node: string,
  timers: Timers,
  propose: (command: CatalogDeregister) => unknown,
): Promise<void> {
  if (state.nodeNamed(node) === null) return;
  const removeAll = async (field: "serviceId" | "checkId", ids: string[]): Promise<void> => {
    for (const [at, id] of ids.entries()) {
      await propose({ type: "catalog.deregister", node, serviceId: "", checkId: "", [field]: id });
      if (at % REMOVALS_A_TURN === 0) await timers.sleep(0);
    }
  };
  const serviceIds = state.nodeServices(node).value!.Services.map(({ ID }) => ID);
  await removeAll("serviceId", serviceIds);
  const checkIds = state.nodeChecks(node).value.map(({ CheckID }) => CheckID);
  await removeAll("checkId", checkIds);
}
