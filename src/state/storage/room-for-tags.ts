// A list of services has the tags of all instances. When a datacenter's memory is full, the instances' rows stay on
// storage (stand-ins.ts), and the list would load every tag at once. This refuses it if they would not fit.
import { OperationalError } from "../../types/error.ts";
import { heapBytes } from "../../util/memory-budget.ts";
import type { StateStore } from "../store.ts";
import { NODES_TOPIC } from "../tables/nodes.ts";
import { INSTANCES_TOPIC } from "../tables/services.ts";

const REFUSAL =
  "The datacenter's memory is full, so it cannot list all services with their tags. List the services of one node instead. `proconsul doctor` says how to make room.";

/** @throws OperationalError `refused` if the tags are not in memory, and do not fit there. */
export function requireRoomForTags(state: StateStore): void {
  let room = state.held?.copyBytesMax ?? null;
  if (room === null) return;
  const seen = new Map<string, Set<string>>();
  for (const { Service: service } of state.catalogSnapshot(INSTANCES_TOPIC, NODES_TOPIC).value.instances()) {
    const tags = seen.get(service.Service) ?? new Set();
    seen.set(service.Service, tags);
    for (const tag of service.Tags) if (tags.size < tags.add(tag).size) room -= heapBytes(tag);
    if (room < 0) throw new OperationalError("refused", REFUSAL, { status: 507 });
  }
}
