// /v1/batch: several reads in one request, for clients that pay for each request. Not in Consul.
import { batchAnswers } from "./batch-answers.ts";
import type { Context } from "../handler-context.ts";
import type { HttpRequest } from "../request.ts";
import { tokenOf } from "../request-token.ts";
import type { RouteRow } from "../route-table.ts";

/** The route of batches. */
export const batchRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/batch",
    params: ["read", "tag", "stale", "consistent"],
    summary: "Answers several reads of keys and services at once; not in Consul",
    handle: async (c) =>
      c.reply(
        await batchAnswers(
          (name) => c.query.all(name),
          (target) => c.api.handle(readOf(c, target)),
          c.agent.timers.traits.isShortOfMemory && (c.datacenter || c.agent.datacenter) === c.agent.datacenter,
        ),
      ),
  },
];

/** One read of a batch. It has the batch's token and headers, but its reply is not compressed. */
function readOf({ request, query }: Context, target: string): HttpRequest {
  const token = tokenOf(request, query) || null;
  return {
    method: "GET",
    target,
    get remoteAddress() {
      return request.remoteAddress;
    },
    header: (name) => (name === "x-consul-token" ? token : name === "accept-encoding" ? null : request.header(name)),
    body: async () => new Uint8Array(0),
    onGone: (gone, isHint) => request.onGone(gone, isHint),
  };
}
