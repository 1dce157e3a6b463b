// Servers on a virtual clock, and a web that answers their checks.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { registerUrl, type UrlServiceOptions } from "../../../src/client/discovery/url-service.ts";
import { decode, queryPacket } from "../../dns/ask.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { type TestBody, testConfig, type TestReply } from "../../support/agent.ts";

export const ROOT = "aaaaaaaa-0000-4000-8000-000000000001";
export const URL = "http://192.0.2.7:8080";
export const SECRET = "hush-0123456789";
export const WITH_SECRET = { Check: { Header: { Authorization: [`Bearer ${SECRET}`] } } };

export async function datacenter(t: TestContext, size: number, options: ClusterOptions & { hasAcls?: boolean } = {}) {
  const web = { status: 200, calls: [] as { by: string; url: string; authorization: string | null }[] };
  const tokens = { initial_management: ROOT, agent: ROOT };
  const { acl } = testConfig({ settings: { acl: { enabled: true, default_policy: "deny", tokens } } });
  const cluster = await Cluster.start(size, {
    ...options,
    config: { dataDir: "data", ...(options.hasAcls && { acl }), ...options.config },
    platformOf: (node) => ({
      async fetch({ url, headers }) {
        const authorization = headers.get("authorization");
        web.calls.push({ by: node.name, url, authorization });
        return new Response(`you sent ${authorization}`, { status: web.status });
      },
      ...options.platformOf?.(node),
    }),
  });
  t.after(() => cluster.stop());
  await cluster.untilLeader();
  await cluster.advance(3000);
  const send = (at: Node, request: string, body?: TestBody, token = ROOT): Promise<TestReply> => {
    const [method, path] = request.split(" ") as [string, string];
    return cluster.run(at.fetch(method, `/v1/${path}`, body, options.hasAcls ? { "X-Consul-Token": token } : {}));
  };
  const ok = async (...given: Parameters<typeof send>): Promise<TestReply> => {
    const reply = await send(...given);
    assert.equal(reply.status, 200, reply.text);
    return reply;
  };
  /** Returns the agent's warning. */
  const add = async (at: Node, given: UrlServiceOptions & { url?: string; token?: string; query?: string } = {}) => {
    const { url = URL, token, query = "?prefer-servers", ...rest } = given;
    let warning: string | null = null;
    const put = async (service: object) => {
      warning = (await ok(at, `PUT agent/service/register${query}`, service, token)).header("x-proconsul-warning");
    };
    await registerUrl(put, "api", url, { ID: "api-1", ...rest });
    return warning ?? "";
  };
  /** Each instance as its node and the statuses of its checks. */
  const instances = async (): Promise<string[]> => {
    const rows = (await ok(await cluster.untilLeader(), "GET health/service/api")).json();
    const statuses = (checks) => checks.filter((each) => each.ServiceID).map((each) => each.Status);
    return rows.map(({ Node, Checks }) => `${Node.Node} ${statuses(Checks)}`);
  };
  const isInDns = async (at: Node): Promise<boolean> => {
    const reply = await cluster.run(
      Promise.resolve(at.running!.dns(queryPacket("A", "api.service.consul"), "udp", "10.9.9.9")),
    );
    return decode(reply!).answers.length > 0;
  };
  const client = async (): Promise<Node> => {
    const node = await cluster.join("client");
    await cluster.advance(10_000);
    return node;
  };
  let policies = 0;
  const token = async (Rules: string): Promise<{ SecretID: string; AccessorID: string }> => {
    const leader = await cluster.untilLeader();
    const { ID } = (await ok(leader, "PUT acl/policy", { Name: `p${++policies}`, Rules })).json();
    return (await ok(leader, "PUT acl/token", { Policies: [{ ID }] })).json();
  };
  /** Waits for the format that URLs need, and gives this server the lead. */
  const lead = async (node: Node): Promise<void> => {
    await cluster.until(() => node.server.state.formatVersion >= 6, "format 6", 600_000);
    const leader = await cluster.untilLeader();
    if (leader !== node) await ok(leader, `POST operator/raft/transfer-leader?id=${node.id}`);
    await cluster.until(() => cluster.leader === node, `${node.name} leads`);
    await cluster.advance(3000);
  };
  return { lead, cluster, first: cluster.nodes[0]!, web, send, ok, add, instances, isInDns, client, token };
}
