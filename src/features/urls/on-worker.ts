// On a Worker, URLs are services of the Worker's own agent. It writes their check results without a token, as a leader
// does. A restored snapshot may have URLs on the node where servers keep them, and those are moved to the agent.
import type { Agent } from "../../agent/agent.ts";
import type { OwnRight } from "../../agent/local/catalog-access.ts";
import type { LocalCheckRegistration } from "../../agent/local/registration.ts";
import { catalogRegister } from "../../endpoint/catalog.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { UrlCheck } from "../../state/tables/url-checks.ts";
import { OperationalError, refused } from "../../types/error.ts";
import { isMaintenanceId, serviceMaintenanceId } from "../../types/maintenance.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { quote } from "../../util/quote.ts";
import { resultCommand } from "./checker.ts";

const UNCHECKED = "This Worker cannot check the restored URL";

const moving = new WeakSet<Agent>();

/**
 * Lets the Worker sync its URLs even if ACLs refuse their token. The agent has authorized each registration, and a URL
 * sends no heartbeats, so it could never bring a new token.
 */
export const rightToUrls = (agent: Agent): OwnRight => ({
  covers(id) {
    const { state } = agent.local;
    const record = state.services.get(id);
    if (record?.source !== "remote" || record.service.Kind !== "") return false;
    const checks = state.checksOf(id).filter(({ check }) => !isMaintenanceId(check.CheckID));
    return checks.length > 0 && checks.every(({ spec }) => spec?.kind === "http");
  },
  async register(args) {
    await agent.server.writes.run(newRequest(catalogRegister, args, askedBy("")));
  },
});

/** Takes the restored URLs over, if there are any. A move that breaks off can be repeated. Never rejects. */
export async function takeOverUrls(agent: Agent): Promise<void> {
  const { server, local, log } = agent;
  if (moving.has(agent) || agent.readOnlyStore !== null) return;
  moving.add(agent);
  try {
    if (server.state.nodeNamed(URL_NODE) === null) return;
    await local.load();
    const moved: string[] = [];
    for (const [id, rows] of Map.groupBy(server.state.urlChecks(), ({ ServiceID }) => ServiceID))
      await register(agent, id, rows).then(
        () => moved.push(id),
        (error: unknown) => markUnchecked(agent, rows, error),
      );
    // The catalog gets the new instances before it loses the old ones.
    while (local.syncing !== null) await local.syncing;
    for (const serviceId of moved)
      await server.write({ type: "catalog.deregister", node: URL_NODE, serviceId, checkId: "" }, "restored URL");
    if (moved.length > 0) log.info("took over the URLs of a restored snapshot", { urls: moved.length });
  } catch (error) {
    log.warn("failed to take over the URLs of a restored snapshot, will retry", { error });
  } finally {
    moving.delete(agent);
  }
}

/** What the agent has under the ID stays, as after any restore. */
async function register({ server: { state }, local }: Agent, id: string, rows: readonly UrlCheck[]): Promise<void> {
  const service = state.instance(URL_NODE, id);
  if (service === null) return;
  if (!local.state.services.has(id)) {
    const checks = rows.map(({ CheckID, Spec: spec }): LocalCheckRegistration => {
      if (local.state.checks.has(CheckID)) throw refused(`another check has the ID ${quote(CheckID)}`);
      const { Name: name, Notes: notes, Status: status, Interval, Timeout } = state.check(URL_NODE, CheckID).value!;
      return { id: CheckID, name, notes, serviceId: id, status, interval: Interval, timeout: Timeout, spec };
    });
    await local.addServices([{ service, checks, token: "", source: "remote", replaceExistingChecks: false }]);
  }
  const maintenance = state.check(URL_NODE, serviceMaintenanceId(id)).value;
  if (maintenance !== null) await local.enableMaintenance(id, maintenance.Notes, "");
}

/** Nobody checks this URL, so it must not look healthy. */
async function markUnchecked({ server }: Agent, rows: readonly UrlCheck[], error: unknown): Promise<void> {
  if (!(error instanceof OperationalError)) throw error;
  const output = `${UNCHECKED}: ${error.message}`;
  for (const { CheckID } of rows) {
    const stored = server.state.check(URL_NODE, CheckID).value;
    if (stored === null || (stored.Status === "critical" && stored.Output.startsWith(UNCHECKED))) continue;
    await server.write(resultCommand(stored, { status: "critical", output }), "restored URL");
  }
}
