// What the tests of alerts share: receivers that record their requests, and a catalog that is easy to change.
import type { AlertStatus } from "../../../src/types/alerts.ts";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, testConfig } from "../../support/agent.ts";

export const SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

export interface Received {
  readonly to: string;
  readonly url: string;
  readonly headers: Headers;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
  readonly json: any;
}

/** Stands in for `fetch`. A receiver's name is the first label of its host. */
export class Receivers {
  readonly all: Received[] = [];
  /** Replaces the reply 200, by receiver. */
  readonly replies = new Map<string, () => Response | Promise<Response>>();

  readonly fetch = async (request: Request): Promise<Response> => {
    const { url, headers } = request;
    const to = new URL(url).hostname.split(".")[0]!;
    const text = await request.text();
    this.all.push({ to, url, headers, text, json: text && JSON.parse(text) });
    return this.replies.get(to)?.() ?? new Response("ok");
  };

  of(name: string): Received[] {
    return this.all.filter(({ to }) => to === name);
  }

  /** A webhook's messages, such as "opened web critical" or "closed web gone". */
  events(name = "hook"): string[] {
    return this.of(name).map(
      ({ json: { type, data } }) => `${type.slice(6)} ${data.name} ${data.ending ?? data.severity}`,
    );
  }

  texts(name = "chat"): string[] {
    return this.of(name).map(({ json }) => json.text);
  }

  answer(name: string, status: number, headers: Record<string, string> = {}): void {
    this.replies.set(name, () => new Response(null, { status, headers }));
  }
}

export const receiver = (name: string, more: object = {}) => ({
  name,
  url: `https://${name}.example.com/hidden-path`,
  ...more,
});
export const HOOK = receiver("hook");
export const CHAT = receiver("chat", { format: "slack" });

export const alertsBlock = (receivers: object[], more: object = {}) =>
  testConfig({ settings: { alerts: { receivers, ...more } } }).alerts;

export async function withAlerts(
  block: object,
  use: (agent: TestAgent, got: Receivers) => Promise<void>,
  options: TestAgentOptions = {},
): Promise<void> {
  const got = new Receivers();
  const platform = { fetch: got.fetch, ...options.platform };
  const agent = await startTestAgent({ ...options, settings: { alerts: block }, platform });
  try {
    await use(agent, got);
  } finally {
    await agent.stop();
  }
}

export const reload = async (agent: TestAgent, alerts: object): Promise<void> => {
  agent.running.reload(testConfig({ settings: { alerts } }));
  await agent.settle();
};

/** Registers an instance with one check. The service's name is the ID up to its last "-". */
export const setInstance = (api: Api, ID: string, Status: string, Node = "app", Output = "") =>
  manage(api, "PUT", "catalog/register", {
    Node,
    Address: "10.1.0.1",
    Service: { ID, Service: ID.replace(/-[^-]*$/, "") },
    Check: { CheckID: `c-${ID}`, Name: "http", ServiceID: ID, Status, Output },
  });

/** Registers a node's own check, or with `ServiceID` another check of an instance. */
export const setNode = (api: Api, Node: string, Status: string, check: object = {}) =>
  manage(api, "PUT", "catalog/register", {
    Node,
    Address: "10.1.0.1",
    Check: { CheckID: "ping", Name: "ping", Status, ...check },
  });

export const remove = (api: Api, Node: string, what: object = {}) =>
  manage(api, "PUT", "catalog/deregister", { Node, ...what });

export const statusAt = async (api: Api): Promise<AlertStatus> => (await manage(api, "GET", "alerts")).json();
