// URLs that belong to the datacenter, and that its leader checks. See DESIGN.md.
import type { Agent } from "../../agent/agent.ts";
import { healthOf } from "../../agent/local/local-api-replies.ts";
import { traitsOf } from "../../host/traits.ts";
import { isMaintenanceId } from "../../types/maintenance.ts";
import type { Feature, FeaturePart } from "../../http/feature.ts";
import type { Context } from "../../http/handler-context.ts";
import { emptyReply, type Reply } from "../../http/reply.ts";
import { instanceHealthReply } from "../../http/routes/agent-services.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { OperationalError } from "../../types/error.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { followUrl } from "./aliases.ts";
import { appUrlRegister } from "./app-urls.ts";
import { UrlChecker } from "./checker.ts";
import { type HeldUrl, urlLookup, urlRegister } from "./endpoints.ts";
import { deregister, isDenied, lookUp, lookUpIfLikely, readService, setMaintenance } from "./held-urls.ts";
import { dropOldCopies } from "./old-copies.ts";
import { rightToUrls, takeOverUrls } from "./on-worker.ts";
import { registerOnWorker, registerUrl, returning } from "./register.ts";
import { registered, replaceUrls } from "./replacements.ts";

/**
 * The least time between two comparisons of the agent's URLs with the datacenter's, which follow anti-entropy syncs.
 * Syncs can follow each other closely, and a server that sleeps pays for each question, so it is asked less often.
 */
const COMPARE_MS = 30_000;
const COMPARE_ASLEEP_MS = 600_000;

/** By agent. Only a leader has one, from the first URL on. */
export const urlCheckers: WeakMap<object, UrlChecker> = new WeakMap();

/** The feature. */
export const urls: Feature = {
  routes: [
    {
      method: "PUT",
      path: "/v1/catalog/register-url",
      params: ["take-over"],
      summary: "Registers a service whose HTTP checks the servers run, or replies 409 if they cannot; not in Consul",
      handle(c) {
        const agent = c.agent as Agent;
        if (!isOnlyServer(agent)) return registerUrl(agent, c, false);
        throw new OperationalError("conflict", "A Worker's own agent checks its URLs. Register the URL with the agent");
      },
    },
  ],
  endpoints: [urlRegister, appUrlRegister, urlLookup],
  attach(agent) {
    if (isOnlyServer(agent)) return onWorker(agent);
    agent.role.server?.add(leading(agent));
    return onAgent(agent);
  },
};

/** True on a Worker. Such an agent is its whole datacenter, so its own services last as long as the datacenter does. */
const isOnlyServer = ({ platform }: Agent): boolean => traitsOf(platform).isOnlyServer;

function onWorker(agent: Agent): FeaturePart {
  agent.local.ownRight = rightToUrls(agent);
  const takeOver = (): void => void takeOverUrls(agent);
  // An eviction may have cut the last move short.
  agent.local.afterSync.add(takeOver);
  agent.server.add({ restoreDone: takeOver });
  return {
    wrap: ({ method, path, handle }) =>
      `${method} ${path}` === "PUT /v1/agent/service/register"
        ? (c) => (c.query.has("prefer-servers") ? registerOnWorker(agent, c, () => handle(c)) : handle(c))
        : handle,
  };
}

function leading(agent: Agent): ServerPart {
  /** Every server notes it, because the one that restores may lose the lead before it has claimed the URLs. */
  let isRestored = false;
  const stop = (): void => {
    urlCheckers.get(agent)?.stop();
    urlCheckers.delete(agent);
  };
  const restart = (): void => {
    stop();
    if (agent.server.leading && agent.readOnlyStore === null) urlCheckers.set(agent, new UrlChecker(agent, isRestored));
  };
  return {
    led: restart,
    replaced: restart,
    restored() {
      isRestored = true;
      restart();
      const urls = new Set(agent.server.state.urlChecks().map(({ ServiceID }) => ServiceID)).size;
      if (urls > 0) agent.log.info("this cluster calls the URLs of the restored snapshot", { urls });
    },
    lost: stop,
    stop,
    changed(changes) {
      for (const change of changes) {
        if (change.table === "urlChecks") urlCheckers.get(agent)?.changed(change.key);
        else if (change.table === "checks" && change.after?.Node === URL_NODE)
          urlCheckers.get(agent)?.changed(change.after.CheckID);
        else if (
          change.table === "checks" &&
          change.before?.Node === URL_NODE &&
          isMaintenanceId(change.before.CheckID)
        )
          urlCheckers.get(agent)?.runNow(change.before.ServiceID);
      }
    },
  };
}

function onAgent(agent: Agent): FeaturePart {
  let compareAt = 0;
  agent.local.afterSync.add(() => {
    if (agent.timers.now < compareAt) return;
    compareAt = agent.timers.now + (agent.sleeps(agent.datacenter) ? COMPARE_ASLEEP_MS : COMPARE_MS);
    replaceUrls(agent)
      .then(() => dropOldCopies(agent))
      .catch((error: unknown) => agent.log.warn("failed to compare the agent's URLs", { error }));
  });
  agent.local.afterRegister.add(({ id, token }) => {
    if (returning.get(agent)?.has(id) !== true) registered(agent, id, token);
  });
  agent.local.followElsewhere = followUrl(agent);
  /** A URL that the token may not read is unknown to it. */
  const readable = (c: Context): Promise<HeldUrl | null> =>
    lookUpIfLikely(agent, c, c.tail).catch((error: unknown) => (isDenied(error) ? null : Promise.reject(error)));
  const isUnknown = ({ tail }: Context): boolean => tail !== "" && !agent.local.state.services.has(tail);
  return {
    wrap({ method, path, handle }) {
      /** Asks the datacenter if `applies`. The agent's own route answers if `serve` returns null. */
      const orHeld =
        (applies: (c: Context) => boolean, serve: (c: Context) => Promise<Reply | null>): typeof handle =>
        (c) =>
          applies(c) ? serve(c).then((reply) => reply ?? handle(c)) : handle(c);
      switch (`${method} ${path}`) {
        case "PUT /v1/agent/service/register":
          return (c) => (c.query.has("prefer-servers") ? registerUrl(agent, c, true) : handle(c));
        case "PUT /v1/agent/service/deregister/*":
          return orHeld(isUnknown, async (c) => {
            if ((await lookUpIfLikely(agent, c, c.tail)) === null) return null;
            await deregister(agent, c.originIn(""), c.tail);
            return emptyReply();
          });
        case "PUT /v1/agent/service/maintenance/*":
          return orHeld(
            (c) =>
              (c.datacenter || agent.datacenter) === agent.datacenter &&
              (c.query.has("node") ? c.query.get("node") === URL_NODE : isUnknown(c)),
            async (c) => {
              const held = await (c.query.has("node") ? lookUp : lookUpIfLikely)(agent, c, c.tail);
              return held && setMaintenance(agent, c, held);
            },
          );
        case "GET /v1/agent/service/*":
          return orHeld(isUnknown, async (c) => {
            const held = await readable(c);
            return held && readService(agent, c, held);
          });
        case "GET /v1/agent/health/service/id/*":
          return orHeld(isUnknown, async (c) => {
            const held = await readable(c);
            return held && instanceHealthReply(c, healthOf(held.service, held.checks, agent.datacenter));
          });
        default:
          return handle;
      }
    },
  };
}
