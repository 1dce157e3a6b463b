// URLs that the leader checks are instances on one catalog node, the "node of URLs", and registering one normally needs
// write access to that node. This registers a URL for a token that may write only the service. That is safe if the
// request came to a server: it would otherwise call the URL itself, so the leader may do it instead. Each service gets
// only a share of the limits on the datacenter's checks.
import type { AgentAction } from "../../agent/actions/action.ts";
import { serviceNeeds } from "../../endpoint/catalog-permissions.ts";
import { newRequest } from "../../rpc/request.ts";
import { fits, type UrlRegistration } from "../../state/commands/url.ts";
import { fold } from "../../state/row-key.ts";
import type { StateStore } from "../../state/store.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { checkRegistrationForm, type Declined, urlRegister } from "./endpoints.ts";

/** The part of the limits that one service may take. */
const SERVICE_SHARE = 0.05;
/** The part of the limits that such registrations may fill. The rest is for tokens that may write the node of URLs. */
const APPS_SHARE = 0.9;

function needsOf(args: UrlRegistration, state: StateStore): ReturnType<typeof serviceNeeds> {
  checkRegistrationForm(args);
  return serviceNeeds(state, URL_NODE, args.service);
}

/** `urlRegister` with only the service's right, and within the service's share. Other agents cannot call it. */
const withinShare: typeof urlRegister = {
  ...urlRegister,
  needs: needsOf,
  prepare(context, args) {
    const prepared = urlRegister.prepare(context, args);
    return "answer" in prepared || hasRoom(context.state, args) ? prepared : { answer: "share" };
  },
};

function hasRoom(state: StateStore, { service, checks }: UrlRegistration): boolean {
  const { own = [], others = [] } = Object.groupBy(state.urlChecks(), ({ ServiceID }) =>
    fold(ServiceID) === fold(service.ID) ? "own" : "others",
  );
  const nameOf = (id: string): string => fold(state.instance(URL_NODE, id)?.Service ?? "");
  // The leader runs no check more often than once a second.
  const added = checks.map(({ spec }) => ({ intervalMs: Math.max(spec.intervalMs, 1000) }));
  // A URL that is there may be registered again, whoever has filled the share.
  const isNoMore =
    nameOf(service.ID) === fold(service.Service) &&
    added.length <= own.length &&
    added.every(({ intervalMs }) => own.every(({ Spec }) => intervalMs >= Spec.intervalMs));
  const fitsBeside = (rows: typeof others, share: number): boolean =>
    fits([...rows.map(({ Spec }) => Spec), ...added], share);
  const ofService = others.filter(({ ServiceID }) => nameOf(ServiceID) === fold(service.Service));
  return isNoMore || (fitsBeside(ofService, SERVICE_SHARE) && fitsBeside(others, APPS_SHARE));
}

/** The last registration under way, by agent and service. */
const lastOf = new WeakMap<object, Map<string, Promise<unknown>>>();

/** Like `urlRegister`, without the node's right. A leader of 0.8.0 does not know it. */
export const appUrlRegister: AgentAction<UrlRegistration, true | Declined> = {
  kind: "action",
  name: "url.register-app",
  gateway: { route: "/v1/catalog/register", values: null },
  at: "leader",
  isWrite: true,
  isForServers: true,
  needs: (args, { server }) => needsOf(args, server.state),
  run(agent, args, origin) {
    // The share is compared with the store, so a service's registrations take turns.
    const last = lastOf.getOrInsertComputed(agent, () => new Map());
    const name = fold(args.service.Service);
    const register = async (): Promise<true | Declined> =>
      agent.server.requests.command(newRequest(withinShare, args, origin));
    const outcome = (last.get(name) ?? Promise.resolve()).then(register, register);
    last.set(name, outcome);
    return outcome.finally(() => last.get(name) === outcome && last.delete(name));
  },
};
