// Actions on user events: https://developer.hashicorp.com/consul/api-docs/event
import { toWrite } from "../../acl/rights.ts";
import { encode } from "../../codec/value.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { bodyTooLarge, OperationalError } from "../../types/error.ts";
import { decodeEvent, encodeEvent, type ReceivedEvent, USER_EVENT } from "../recent-user-events.ts";
import { type AgentAction, type Listing, LOCAL_READ, visibleRows } from "./action.ts";
import { untilChanged } from "./local-blocking-reads.ts";
import { loadIfItFits } from "./unloaded-removal.ts";

/** The payload size that fits in one gossip message along with the filters. */
export const PAYLOAD_BYTES_MAX = 300;

/** Sends an event to every agent of a datacenter. */
export const eventFire: AgentAction<Omit<ReceivedEvent, "LTime">, void> = {
  kind: "action",
  at: "datacenter",
  isWrite: true,
  name: "event.fire",
  gateway: { route: "/v1/event/fire/*", values: null },
  // A service filter needs the agent's services. If they were loaded later, the reply could come before the event is in
  // the list.
  load: ({ local }, { ServiceFilter }) => (ServiceFilter ? loadIfItFits({ local }) : null),
  needs: ({ Name }) => [toWrite("event", Name)],
  denied() {
    // Consul's error does not name the missing permission here.
    throw new OperationalError("permission-denied", "Permission denied");
  },
  run({ lan }, event) {
    // Validate the event, because it may come from another agent.
    const checked = decodeEvent(encode(event), 0);
    if (checked === null) throw new OperationalError("invalid-request", "an event between agents is malformed");
    if ((checked.Payload?.length ?? 0) > PAYLOAD_BYTES_MAX) throw bodyTooLarge(PAYLOAD_BYTES_MAX);
    return lan.pool.fire(USER_EVENT, encodeEvent(checked), false);
  },
};

/** Lists the events that this agent has seen. An empty name matches all. Blocks while the list's index is `index`. */
export const eventList: AgentAction<{ name: string; index: string }, Listing<ReceivedEvent> & { index: string }> = {
  ...LOCAL_READ,
  name: "event.list",
  needs: anyToken,
  visible: visibleRows(({ Name }, rights) => rights.allows("event", Name, "read")),
  run({ events, timers }, { name, index }, { read }) {
    const current = () => ({ rows: events.list(name), index: events.index(name) });
    const hasChanged = (): boolean => events.index(name) !== index;
    return hasChanged()
      ? current()
      : untilChanged(timers, read, (listener) => events.onEvent(listener), hasChanged).then(current);
  },
};
