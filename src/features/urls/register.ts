// Decides who checks a URL: the datacenter's servers, or the agent that was asked. It is the only place that does.
import { toRegister, toWrite } from "../../acl/rights.ts";
import { authorize } from "../../agent/actions/action.ts";
import { localMaintenance, localServiceDeregister, localServiceRegister } from "../../agent/actions/services.ts";
import type { Agent } from "../../agent/agent.ts";
import { completeService, emptyCheck, serviceRegistration } from "../../agent/local/registration.ts";
import type { CheckSpec } from "../../check/spec.ts";
import { isCheckStatus } from "../../check/status-and-thresholds.ts";
import { serviceMaintenanceId } from "../../types/maintenance.ts";
import {
  decodeServiceDefinition,
  serviceChecks,
  type ServiceDefinition,
} from "../../config/definitions/service-definition.ts";
import type { Context } from "../../http/handler-context.ts";
import { emptyReply, headerValue, type Reply } from "../../http/reply.ts";
import { isUnknownEndpoint } from "../../rpc/forward/forward-request.ts";
import { newRequest } from "../../rpc/request.ts";
import { isAnothers, type UrlRegistration } from "../../state/commands/url.ts";
import { OperationalError } from "../../types/error.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { raw } from "../../util/decode-json.ts";
import { isLoopback } from "../../util/ip-address.ts";
import { appUrlRegister } from "./app-urls.ts";
import { hasDefaultId, refuseNamesake, unlessNamesake } from "./default-ids.ts";
import { type Declined, type HeldUrl, isLoopbackUrl, urlRegister } from "./endpoints.ts";
import { deregister, hasNoUrls, isDenied, lookUp, QUICK_MS, viaOf } from "./held-urls.ts";
import { stopReplacing } from "./replacements.ts";
import { note } from "./seen-urls.ts";

/** Why a URL stays with its agent. */
const REASONS: Record<Declined | "rights", string> = {
  local: "it depends on this machine, has more than HTTP checks, or has the ID of another of its instances",
  rights: `the token lacks node:write on "${URL_NODE}", which it needs at a client agent or under a leader of 0.8.0, or service:write for the instance that has its ID there`,
  taken: "another instance there has its ID, or that of its check",
  full: "the limits on the datacenter's checks are reached",
  share: `the service has used its share of the datacenter's checks, and more takes node:write on "${URL_NODE}"`,
  unable: "they are on a Worker, below format version 6, or in a migration",
};

type Reason = keyof typeof REASONS;

/** The IDs that an agent is taking back from the datacenter. For a moment, both have them. */
export const returning: WeakMap<Agent, Set<string>> = new WeakMap();

/**
 * True if only this machine can run the check: it is no HTTP check, or its URL is invalid or loopback. Loopback does
 * not count on a server that advertises loopback, since such servers all share one machine.
 */
export function isOfThisMachine({ config }: Agent, spec: CheckSpec): boolean {
  if (spec.kind !== "http" || !URL.canParse(spec.url)) return true;
  return isLoopbackUrl(spec.url) && !(config.server && isLoopback(config.advertiseAddress));
}

async function definitionIn(agent: Agent, c: Context): Promise<ServiceDefinition> {
  const body = await c.json(raw, "Request decode failed", agent.config.limits.httpRequestBytesMax);
  return c.converted(() => decodeServiceDefinition(body, { source: "http" }));
}

/** Serves a registration on a Worker, where the agent's own route takes it. */
export async function registerOnWorker(agent: Agent, c: Context, handle: () => Reply | Promise<Reply>): Promise<Reply> {
  return unlessNamesake(agent, c, await definitionIn(agent, c), handle);
}

/** Serves a registration. @param mayStay lets the agent check what the servers do not. Otherwise that is a conflict. */
export async function registerUrl(agent: Agent, c: Context, mayStay: boolean): Promise<Reply> {
  const definition = await definitionIn(agent, c);
  return unlessNamesake(agent, c, definition, () => place(agent, c, definition, mayStay));
}

async function place(agent: Agent, c: Context, definition: ServiceDefinition, mayStay: boolean): Promise<Reply> {
  if (!mayStay) await c.act(authorize, [toRegister(definition.name)]);
  const url = registrationOf(agent, definition, c.query.has("take-over"));
  const outcome = url.checks.length === 0 ? "local" : await offer(agent, c, url);
  if (outcome === true) {
    if (agent.local.state.services.has(definition.id)) await removeLocal(c, definition.id);
    return emptyReply();
  }
  const why = `The servers do not check this URL, because ${REASONS[outcome]}`;
  if (!mayStay) throw new OperationalError("conflict", `${why}. Register it with an agent`);
  // A caller without rights must not wait for servers that are away, since it never had to.
  const held = outcome !== "unable" ? await lookUp(agent, c, definition.id, QUICK_MS).catch(() => null) : null;
  if (!url.takesOver) refuseNamesake(url.service, held?.service);
  await keepHere(agent, c, definition, held && !isAnothers(held.service, held.via, url) ? held : null);
  // Few callers read the warning header, so the outcomes that they would not expect are logged too.
  if (outcome === "full" || outcome === "share" || held !== null) agent.log.warn(why, { service: definition.id });
  return emptyReply(["X-Proconsul-Warning", headerValue(`${why}. This agent does, so the URL is lost with it`)]);
}

/** It has no checks if the instance needs this agent. */
function registrationOf(agent: Agent, definition: ServiceDefinition, takesOver: boolean): UrlRegistration {
  const { config, local, platform } = agent;
  const given = serviceRegistration({ ...definition, locality: definition.locality ?? config.locality }, "remote");
  const service = completeService(given.service, URL_NODE);
  const bare = { service, checks: [], via: viaOf(agent), takesOver };
  if (definition.kind !== "" || definition.connect?.sidecarService || definition.address === "") return bare;
  // What the agent has under this ID must fit into the new record, which has no place for its maintenance or sidecar.
  const old = local.state.services.get(service.ID);
  const ids = new Set(given.checks.map(({ id }) => id));
  const hasMore = local.state.checksOf(service.ID).some(({ check }) => !ids.has(check.CheckID));
  if (old && (old.source !== "remote" || old.service.Service !== service.Service || hasMore)) return bare;
  const checks: UrlRegistration["checks"] = [];
  for (const { id, name, notes, status, interval, timeout, spec } of given.checks) {
    if (spec.kind !== "http" || isOfThisMachine(agent, spec) || platform.checkRefusal?.(spec)) return bare;
    const known = old && local.state.checks.get(id)?.check;
    const fields = { CheckID: id, Name: name, Notes: notes, Type: "http", Interval: interval, Timeout: timeout };
    checks.push({
      check: { ...emptyCheck(URL_NODE, service), ...fields, Status: known?.Status ?? (status || "critical") },
      spec,
    });
  }
  return { ...bare, checks };
}

/**
 * Asks the servers to take the URL, and returns true or why they do not.
 * @throws OperationalError if the servers are away. Keeping the URL then would hide that it depends on this agent.
 */
async function offer(agent: Agent, c: Context, url: UrlRegistration): Promise<true | Reason> {
  try {
    const hasNode = await mayWriteNode(c);
    if (!hasNode && !agent.config.server) return "rights";
    // A leader of 0.8.0 would replace a "namesake": another URL that has the same default ID.
    if (!url.takesOver && hasDefaultId(url.service))
      refuseNamesake(url.service, (await lookUp(agent, c, url.service.ID))?.service);
    await stopReplacing(agent, url.service.ID);
    const outcome = await (hasNode
      ? agent.route.command(newRequest(urlRegister, url, c.originIn("")))
      : agent.route.act(newRequest(appUrlRegister, url, c.originIn(""))));
    if (outcome === true) note(agent, url.service.ID, true);
    return outcome;
  } catch (error) {
    if (isDenied(error) || isUnknownEndpoint(error, appUrlRegister.name)) return "rights";
    if (hasNoUrls(error)) return "unable";
    if (error instanceof OperationalError && error.code === "outcome-unknown") note(agent, url.service.ID, true);
    throw error;
  }
}

async function mayWriteNode(c: Context): Promise<boolean> {
  try {
    await c.act(authorize, [toWrite("node", URL_NODE)]);
    return true;
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

async function removeLocal(c: Context, id: string): Promise<void> {
  try {
    await c.act(localServiceDeregister, id);
  } catch (error) {
    // Another request may have been first.
    if (!(error instanceof OperationalError && error.code === "not-found")) throw error;
  }
}

/** Registers the URL with the agent. It replaces `held`, and starts with its health and its maintenance. */
async function keepHere(agent: Agent, c: Context, definition: ServiceDefinition, held: HeldUrl | null): Promise<void> {
  const replaceChecks = ["", "true"].includes(c.query.get("replace-existing-checks") ?? "false");
  if (held === null) return c.act(localServiceRegister, { definition, replaceChecks });
  const { id } = definition;
  await c.act(authorize, [toWrite("service", held.service.Service)]);
  const checks = serviceChecks(definition).map(({ id: checkId, check }) => {
    const status = held.checks.find(({ CheckID }) => CheckID === checkId)?.Status ?? "";
    return isCheckStatus(status) ? { ...check, status } : check;
  });
  const ids = returning.getOrInsert(agent, new Set()).add(id);
  try {
    await c.act(localServiceRegister, { definition: { ...definition, checks }, replaceChecks });
    const maintenance = held.checks.find(({ CheckID }) => CheckID === serviceMaintenanceId(id));
    if (maintenance) await c.act(localMaintenance, { id, enable: true, reason: maintenance.Notes });
    await deregister(agent, c.originIn(""), id);
  } finally {
    ids.delete(id);
  }
}
