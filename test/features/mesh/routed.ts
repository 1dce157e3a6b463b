// What the tests of routes that lead nowhere share: the canary of docs/traffic.md, and short ways to change it.
import type { RouteHealth } from "../../../src/types/route-health.ts";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import type { TestAgent } from "../../support/agent.ts";

export const SUBSETS = { v1: { Filter: "Service.Meta.version == v1" }, v2: { Filter: "Service.Meta.version == v2" } };

/** Long work runs in turns, which need the agent's clock. */
export async function during<T>(agent: TestAgent, work: Promise<T>): Promise<T> {
  let isDone = false;
  void work.finally(() => (isDone = true)).catch(() => {});
  for (;;) {
    await agent.settle();
    if (isDone) return work;
    await agent.advance(1);
  }
}

export const write = (api: Api, kind: string, Name: string, fields: object) =>
  manage(api, "PUT", "config", { Kind: `service-${kind}`, Name, ...fields });

export const speakHttp = (api: Api) =>
  manage(api, "PUT", "config", { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } });

/** The ID "api-2" is version v2 of api. */
export const instance = (api: Api, ID: string, Status = "passing", more: object = {}, Node = "app") =>
  manage(api, "PUT", "catalog/register", {
    Node,
    Address: "10.1.0.1",
    Service: { ID, Service: ID.replace(/-[^-]*$/, ""), Meta: { version: `v${ID.at(-1)}` }, ...more },
    Check: { CheckID: `c-${ID}`, Name: "http", ServiceID: ID, Status },
  });

export const forget = (api: Api, ServiceID: string, Node = "app") =>
  manage(api, "PUT", "catalog/deregister", { Node, ServiceID });

export const resolve = (api: Api, more: object = {}) =>
  write(api, "resolver", "api", { DefaultSubset: "v1", Subsets: SUBSETS, ...more });

export const split = (api: Api, share: number) =>
  write(api, "splitter", "api", {
    Splits: [
      { Weight: 100 - share, ServiceSubset: "v1" },
      { Weight: share, ServiceSubset: "v2" },
    ],
  });

/** A tenth of the requests to api go to api-2. */
export async function canary(api: Api, node = "app"): Promise<void> {
  await instance(api, "api-1");
  await instance(api, "api-2", "passing", {}, node);
  await speakHttp(api);
  await resolve(api);
  await split(api, 10);
}

export const linesOf = ({ Problems }: RouteHealth): string[] =>
  Problems.map(({ State, Service, Cause, Effect }) => `${State}: ${Service} ${Cause}. ${Effect}`.trim());
