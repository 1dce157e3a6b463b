// A service with five days of history, and intentions. Its agent runs in this process, so that its clock can be set.
import { serveLocally } from "../../runtimes/node/cli/ui-command-server.ts";
import { buildPage } from "../../scripts/page.ts";
import { database, fillCatalog, ROOT_TOKEN, type Scene, send } from "./scene.ts";

const HOUR_MS = 3_600_000;
const TICK_MS = 10;

export interface ServiceScene extends Pick<Scene, "views" | "stop"> {
  readonly base: string;
  /** When the half hour began in which web had no healthy instance. */
  readonly outageMs: number;
}

/** Shows as a picture if it is ever taken for HTML. */
export const HOSTILE = "<img src=x onerror=alert(1)>";

export async function startServiceScene(): Promise<ServiceScene> {
  await buildPage();
  // This import loads the built page.
  const { startTestAgent } = await import("../support/agent.ts");
  const nowMs = Date.now();
  let setMs: number | null = nowMs - 121 * HOUR_MS;
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN } };
  const agent = await startTestAgent({ settings: { acl }, platform: { wall: () => setMs ?? Date.now() } });
  const ticks = setInterval(() => void agent.advance(TICK_MS), TICK_MS);
  const server = await serveLocally(0, (request) => agent.running.fetch(request));
  const base = `http://127.0.0.1:${server.port}`;
  const put = (path: string, body?: string | object) => send({ base }, "PUT", path, body);
  const check = (Node: string, ServiceID: string, Status: string, Output = "", CheckID = ServiceID || "disk") =>
    put("catalog/register", {
      Node,
      SkipNodeUpdate: true,
      Check: { CheckID, Name: ServiceID ? "HTTP" : "Disk", ServiceID, Status, Output },
    });
  const story: [hoursAgo: number, step: () => Promise<unknown>][] = [
    [110, () => fillCatalog({ base }, { web: 2, api: 2, billing: 1, cart: 1 }, 2)],
    [100, () => put("kv/config/web/database.json?flags=7", database(128))],
    [80, () => check("app-20", "", "critical", "", "_node_maintenance")],
    [80, () => check("app-21", "", "critical", "", "_node_maintenance")],
    [74, () => put("catalog/deregister", { Node: "app-20", CheckID: "_node_maintenance" })],
    [74, () => put("catalog/deregister", { Node: "app-21", CheckID: "_node_maintenance" })],
    [40, () => check("app-21", "web-11", "warning", "slow: 2.1 s")],
    [35, () => check("app-21", "web-11", "passing")],
    [7, () => put("kv/config/web/database.json", database(32))],
    [7, () => check("app-20", "web-10", "critical", `503 db pool exhausted ${HOSTILE}`)],
    [6, () => check("app-21", "", "critical", "/var is full")],
    [5.5, () => check("app-21", "", "passing")],
    [5, () => put("kv/config/web/database.json", database(64))],
    [5, () => check("app-20", "web-10", "passing", "200 OK")],
  ];
  for (const [hoursAgo, step] of story) {
    setMs = nowMs - hoursAgo * HOUR_MS;
    await step();
  }
  setMs = null;
  const intentions = (Name: string, ...Sources: object[]) =>
    put("config", { Kind: "service-intentions", Name, Sources });
  await put("config", { Kind: "service-defaults", Name: "web", Protocol: "http" });
  const Permissions = [
    { Action: "deny", HTTP: { PathPrefix: "/admin" } },
    { Action: "allow", HTTP: { Methods: ["GET"] } },
  ];
  await intentions(
    "web",
    { Name: "cart", Action: "allow", Description: "Shows the basket" },
    { Name: "billing", Permissions },
  );
  await intentions("api", { Name: "web", Action: "allow" }, { Name: "*", Action: "deny" });
  await intentions("*", { Name: "monitor", Action: "allow" });
  const outageMs = nowMs - 6 * HOUR_MS;
  return {
    base,
    outageMs,
    views: {
      availability: ["services/web?q=node:app-21+web-11", "Last week"],
      past: [`services/web?at=${new Date(outageMs).toISOString()}`, "/var is full"],
      intentions: ["intentions", "Shows the basket"],
      "earlier-values": ["kv/config/web/database.json", "Replaced at"],
    },
    stop() {
      clearInterval(ticks);
      server.close();
      return agent.stop();
    },
  };
}
