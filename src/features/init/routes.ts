// /v1/operator/invitation, which Consul does not have.
import type { Context } from "../../http/handler-context.ts";
import { jsonEncoding } from "../../http/json-encoding.ts";
import type { Reply } from "../../http/reply.ts";
import { PRESENT_PARAMS, type RouteRow } from "../../http/route-table.ts";
import type { ShownInvitation } from "../../types/invitation.ts";
import { bool, duration, int, object, string } from "../../util/decode-json.ts";
import { nsPerMs } from "../../util/duration.ts";
import { stringifyJson } from "../../util/json.ts";
import {
  invitationCreate,
  invitationCreateForWorker,
  invitationDelete,
  invitationList,
  type ListedInvitation,
} from "./endpoints.ts";

const TTL_DEFAULT_MS = 3_600_000;

const body = object({ Server: bool, Datacenter: string, Node: string, Uses: int, TTL: duration });
const workerBody = object({ Datacenter: string, Address: string });
const timeOf = (ms: number): string => new Date(ms).toISOString();

const shown = ({ ID, Server, Datacenter, Node, Uses, CreatedBy, ...rest }: ListedInvitation): ShownInvitation => ({
  ID,
  Server,
  Datacenter,
  Node,
  Uses,
  CreatedBy,
  CreateTime: timeOf(rest.CreateTime),
  ExpirationTime: timeOf(rest.ExpirationTime),
  UsedBy: rest.UsedBy.map((use) => ({ Node: use.Node, Time: timeOf(use.Time), Tokens: use.Tokens })),
  ...(rest.Worker && { Worker: rest.Worker }),
});

const listed = jsonEncoding<readonly ListedInvitation[]>("invitations", (all, pretty) =>
  stringifyJson(all.toSorted((a, b) => a.CreateIndex - b.CreateIndex).map(shown), pretty),
);

async function create(c: Context): Promise<Reply> {
  const { Server, Datacenter, Node, Uses, TTL } = await c.optionalJson(body);
  const ttlMs = Math.ceil(Number(TTL) / nsPerMs) || TTL_DEFAULT_MS;
  const terms = { Server: Server || Datacenter !== "", Datacenter, Node, Uses: Number(Uses) || 1, ttlMs };
  const { invitation, text } = await c.act(invitationCreate, terms);
  return c.reply({ ...shown(invitation), Invitation: text });
}

/** The routes of invitations. */
export const invitationRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/operator/invitation",
    params: [],
    summary: "Creates an invitation for new machines; not in Consul",
    handle: create,
  },
  {
    method: "PUT",
    path: "/v1/operator/invitations/worker",
    params: [],
    summary: "Invites a datacenter on Cloudflare Workers; not in Consul",
    handle: async (c) => c.reply(await c.act(invitationCreateForWorker, await c.optionalJson(workerBody))),
  },
  {
    method: "GET",
    path: "/v1/operator/invitations",
    params: PRESENT_PARAMS,
    summary: "Lists the invitations and who used them; not in Consul",
    handle: (c) => c.read(invitationList, null, listed(c.pretty)),
  },
  {
    method: "DELETE",
    path: "/v1/operator/invitation/*",
    tail: "invitation",
    params: [],
    summary: "Deletes an invitation; not in Consul",
    handle: async (c) => c.reply(await c.command(invitationDelete, c.requireTail("Missing invitation ID"))),
  },
];
