// A registration with a TTL check on the client's agent.
//
// An instance without an `ID` takes the service's name as its ID, or else adds a suffix. Several on one agent must
// settle that without knowing of each other. So each marks its check with its own notes, and sends a heartbeat only to
// a check that still has them. Proconsul tests that in the same request (`?if-notes`). Consul ignores the parameter, so
// there the client looks first.
import { parseJson, stringifyJson } from "../json.ts";
import { inLane } from "../budget/budget.ts";
import type { RegistrationTarget, RegisteredService } from "./place.ts";
import { addressOf, idWith } from "./place.ts";
import type { Transport } from "../transport.ts";
import { ClientError, segment } from "../transport.ts";
import type { AgentService, CheckDefinition, CheckStatus, HealthCheck } from "../types.ts";

/** What the agent has under one ID. */
interface Holder {
  address: string;
  notes?: string;
  isDead?: boolean;
}

/** A registration at one agent. */
export interface AgentTarget extends RegistrationTarget {
  /** Like `report`, but sends the whole registration, with `changes` to the heartbeats' check. */
  registerAgain(status: CheckStatus, output: string, signal: AbortSignal, changes?: CheckDefinition): Promise<void>;
}

/**
 * @param mark tells this process from other instances at the same address
 * @param check the heartbeats' check
 * @param others the checks for the agent to run
 * @param isMarked whether the instance defends its ID. Otherwise all processes with that ID share one instance.
 */
export function atAgent(
  transport: Pick<Transport, "ask">,
  service: RegisteredService,
  mark: string,
  check: CheckDefinition,
  others: readonly CheckDefinition[],
  isMarked: boolean = service.ID === undefined,
): AgentTarget {
  const { Name, ID: given } = service;
  const address = addressOf(service);
  const notes = isMarked ? `Heartbeats from ${`${address} ${mark}`.trim() || Name}` : undefined;
  const ids =
    given === undefined
      ? [Name, ...(service.Address ? [idWith(Name, address)] : []), idWith(Name, mark || address)]
      : [given];
  let id = ids[0] as string;
  let hasSent = false;
  let isRegistered = false;
  /** Whether the agent obeys `?if-notes`. */
  let isGuarded = false;

  const put = async (path: string, signal: AbortSignal, ifNotes?: string, body?: object): Promise<Headers> => {
    const request = { path: `agent/${path}`, query: { "if-notes": ifNotes }, options: inLane("renewals", { signal }) };
    const { response } = await transport.ask({ ...request, method: "PUT", body: body && stringifyJson(body) });
    return response.headers;
  };

  /** The agent's instances of the service, by ID. Undefined if they are not known. */
  const look = async (signal: AbortSignal): Promise<Map<string, Holder> | undefined> => {
    if (!notes) return;
    // The status of this reply is the instances' worst health. A proxy may forbid the route.
    const path = `agent/health/service/name/${segment(Name)}`;
    const { response, text } = await transport
      .ask({ method: "GET", path, options: inLane("renewals", { signal }), outcomes: [429, 503] })
      .catch((error: ClientError) => {
        if (error.status !== 403 && error.status !== 404) throw error;
        return { response: error, text: error.body };
      });
    if (text[0] !== "[") {
      if (response.status > 404) throw new ClientError(response.status, text.trim());
      return;
    }
    const holders = new Map<string, Holder>();
    for (const { Service, Checks } of parseJson(text) as { Service: AgentService; Checks: HealthCheck[] | null }[]) {
      const found = Checks?.find(({ CheckID }) => CheckID === `service:${Service.ID}`);
      // A successor at another address must not inherit its maintenance mode, or its other checks.
      const isDead = Checks?.length === 1 && found?.Output.startsWith("TTL expired");
      holders.set(Service.ID, { address: addressOf(Service), notes: found?.Notes, isDead });
    }
    return holders;
  };
  const isTaken = async (signal: AbortSignal): Promise<boolean> => {
    const holder = (await look(signal))?.get(id);
    return !!holder && holder.notes !== notes;
  };

  const update = async (Status: CheckStatus, Output: string, signal: AbortSignal): Promise<void> => {
    const headers = await put(`check/update/${segment(`service:${id}`)}`, signal, notes, { Status, Output });
    isGuarded = headers.has("X-Proconsul-If-Notes");
  };

  const place: AgentTarget["registerAgain"] = async (status, output, signal, changes) => {
    const holders = (await look(signal)) ?? new Map<string, Holder>();
    // At its first registration, a process takes the ID of its predecessor at the same address. Later it does not, or
    // two live processes would take the ID from each other for ever.
    const isOurs = (each: string): boolean => {
      const holder = holders.get(each);
      return !!holder && (holder.notes === notes || (!isRegistered && holder.address === address));
    };
    const isFree = (each: string): boolean => !holders.has(each) || !!holders.get(each)?.isDead;
    let refusal: unknown = new ClientError(409, `other instances have the IDs ${ids.join(", ")}: set ID`);
    for (id of new Set([...ids.filter(isOurs), ...[id, ...ids].filter(isFree)]))
      try {
        const Check = { ...check, ...changes, CheckID: `service:${id}`, Notes: notes ?? check.Notes };
        // An ID is unique on an agent, so a second instance would take the check away from the first.
        const suffix = id === ids[0] ? "" : `:${id}`;
        const Checks = others.map((each) => ({ ...each, CheckID: each.CheckID && each.CheckID + suffix }));
        hasSent = true;
        const headers = await put("service/register", signal, holders.get(id)?.notes ?? notes, {
          ...service,
          ID: id,
          Check,
          ...(others.length > 0 && { Checks }),
        });
        const warning = headers.get("X-Proconsul-Warning");
        if (warning && !isRegistered) console.warn(`proconsul: ${warning}`);
        isRegistered = true;
        return await update(status, output, signal);
      } catch (error) {
        // Another instance was quicker.
        if ((error as ClientError).status !== 409) throw error;
        refusal = error;
      }
    throw refusal;
  };

  return {
    get id() {
      return id;
    },
    async report(status, output, signal) {
      try {
        // Only the first ID is wanted by instances at other addresses.
        if (isRegistered && (isGuarded || id !== ids[0] || !(await isTaken(signal))))
          return await update(status, output, signal);
      } catch (error) {
        // The agent was replaced or has forgotten the service, or another instance has the ID.
        const { status: code, isStranger } = error as ClientError;
        if (isStranger || ![404, 409, 500].includes(code)) throw error;
      }
      return place(status, output, signal);
    },
    registerAgain: place,
    async leave(signal) {
      const holders = hasSent ? await look(signal) : undefined;
      // An ID that this service lacks may be another service's.
      if (hasSent && (!holders || holders.get(id)?.notes === notes))
        await put(`service/deregister/${segment(id)}`, signal);
    },
  };
}
