// What agents ask the servers about URLs. No answer has a check's definition.
import { toWrite, toRead } from "../../acl/rights.ts";
import { boundedSpec } from "../../check/defaults-and-limits.ts";
import { isMaintenanceId } from "../../types/maintenance.ts";
import { keep, seesService } from "../../endpoint/acl-filter.ts";
import { checkService } from "../../endpoint/catalog.ts";
import { nodeSpellings, serviceNeeds } from "../../endpoint/catalog-permissions.ts";
import type { CommandEndpoint, Prepared, QueryEndpoint } from "../../endpoint/endpoint.ts";
import { malformedCall } from "../../rpc/errors.ts";
import { checkCommand } from "../../state/commands/form.ts";
import type { UrlDeclined, UrlRegistration } from "../../state/commands/url.ts";
import { fold } from "../../state/row-key.ts";
import { nodeChecksTopic } from "../../state/tables/checks.ts";
import { urlChecks, type UrlSpec } from "../../state/tables/url-checks.ts";
import { nodeTopic } from "../../state/topic.ts";
import { refused } from "../../types/error.ts";
import type { HealthCheck, NodeService } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { isLoopback } from "../../util/ip-address.ts";
import { refuseNamesake, whileHolding } from "./default-ids.ts";

/** The most that a check's URL, headers and body may take as JSON. */
const SPEC_CHARS_MAX = 16_384;
const CHECKS_PER_URL_MAX = 8;

/** Why the servers do not check a URL. `unable` is their own state: their platform, their format or a migration. */
export type Declined = UrlDeclined | "unable" | "local" | "share";

/** True if the URL is invalid, or if its host depends on who calls it, as localhost does. */
export function isLoopbackUrl(url: string): boolean {
  if (!URL.canParse(url)) return true;
  const host = new URL(url).hostname.replaceAll(/^\[|\]$|\.$/g, "");
  return isLoopback(host) || /^(0\.0\.0\.0|::|::ffff:7f..:.+|(.+\.)?localhost)$/.test(host);
}

/** @throws OperationalError if a forwarded registration is malformed. */
export const checkRegistrationForm = (args: UrlRegistration): void =>
  checkCommand({ ...fieldsOf(args), datacenter: "", cluster: "" }, urlChecks.formatVersion);

/** Makes a URL a record of the datacenter. */
export const urlRegister: CommandEndpoint<UrlRegistration, true | Declined> = {
  kind: "command",
  name: "url.register",
  gateway: { route: "/v1/catalog/register", isWrite: true, values: null },
  isRepeatable: true,
  // Servers make the call, so it takes the node's right even if the node does not change.
  needs(args, state) {
    checkRegistrationForm(args);
    const onNode = nodeSpellings(state, URL_NODE).map((name) => toWrite("node", name));
    return [...serviceNeeds(state, URL_NODE, args.service), ...onNode];
  },
  prepare({ state, group, datacenter }, args): Prepared<true | Declined> {
    const { service, checks } = args;
    const { cluster } = group;
    checkService(service.ID, service.Service, service.Address);
    if (service.ID === "" || checks.length === 0 || !checks.every(isSound)) throw malformedCall();
    const isMigrating = state.migration !== null && state.migration.Phase !== "done";
    // A server on storage sleeps. Its own agent outlives everything already, and runs its checks in rounds.
    if (state.isStored || state.formatVersion < urlChecks.formatVersion || cluster === undefined || isMigrating)
      return { answer: "unable" };
    if (!args.takesOver) refuseNamesake(service, state.instance(URL_NODE, service.ID));
    // Servers that advertise loopback all share one machine.
    const isOneMachine = group.servers.some(
      ({ id, address }) => id === group.leader && isLoopbackUrl(`http://${address}`),
    );
    if (!isOneMachine && checks.some(({ spec }) => isLoopbackUrl(spec.url))) return { answer: "local" };
    if (checks.some(({ check }) => isReserved(fold(check.CheckID)))) return { answer: "taken" };
    const isLarge = checks.some(({ spec }) => JSON.stringify(spec).length > SPEC_CHARS_MAX);
    if (isLarge || checks.length > CHECKS_PER_URL_MAX) return { answer: "full" };
    const bounded = checks.map(({ check, spec }) => ({
      check,
      spec: { ...(boundedSpec(spec, 0).spec as UrlSpec), outputBytesMax: spec.outputBytesMax },
    }));
    return {
      command: { ...fieldsOf(args), checks: bounded, datacenter, cluster },
      ...(!args.takesOver && { around: (propose) => whileHolding(state, service, propose) }),
      reply(result) {
        if (!result.ok) throw refused(result.error.message);
        return result.value as true | Declined;
      },
    };
  },
};

/** A forwarded request could carry fields that only the leader may set. */
function fieldsOf(args: UrlRegistration): { type: "url.register" } & UrlRegistration {
  const { service, checks, via, takesOver } = args ?? {};
  return { type: "url.register", service, checks, via, takesOver };
}

const isSound = ({ check, spec }: UrlRegistration["checks"][number]): boolean =>
  check.CheckID !== "" && Object.values(spec).every((value) => typeof value !== "number" || Number.isFinite(value));

const isReserved = (id: string): boolean => id === "serfhealth" || isMaintenanceId(id);

/** An instance on `URL_NODE`. */
export interface HeldUrl {
  readonly service: NodeService;
  readonly via: string;
  readonly checks: readonly HealthCheck[];
}

/** Finds instances by their IDs. It needs no right to the node, as at an agent. `mustSee` refuses to hide one. */
export const urlLookup: QueryEndpoint<{ ids: readonly string[]; mustSee: boolean }, readonly HeldUrl[]> = {
  kind: "query",
  name: "url.lookup",
  gateway: { route: "/v1/catalog/node/*" },
  needs(args, state) {
    if (!Array.isArray(args?.ids) || !args.ids.every((id) => typeof id === "string")) throw malformedCall();
    const found = args.mustSee ? args.ids.flatMap((id) => state.instance(URL_NODE, id) ?? []) : [];
    return found.map(({ Service }) => toRead("service", Service));
  },
  visible: (all, rights) => keep(all, ({ service }) => seesService(rights, service.Service)),
  run(state, { ids }) {
    const value = [...new Set(ids)].flatMap((id): HeldUrl[] => {
      const service = state.instance(URL_NODE, id);
      if (service?.ID !== id) return [];
      const checks = state.instanceChecks(URL_NODE, id);
      const via = checks.map(({ CheckID }) => state.urlCheck(CheckID)?.Via).find((each) => each !== undefined) ?? "";
      return [{ service, via, checks }];
    });
    return state.alsoOn({ value, index: 1, topics: [] }, [nodeTopic(URL_NODE), nodeChecksTopic(URL_NODE)]);
  },
  key: () => null,
};
