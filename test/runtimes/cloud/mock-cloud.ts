// A machine on a cloud, in memory. It has no sockets, and sees nothing of the real environment, files or programs.
import { type CloudHost, type CloudRequest, fail } from "../../../runtimes/cloud/cloud-host.ts";

/** A request with the fields of its query, form or JSON body. */
export type Seen = CloudRequest & { fields: Record<string, string> };
type Reply = string | object;

export interface Machine {
  env?: Record<string, string>;
  files?: Record<string, string | object>;
  programs?: Record<string, (args: readonly string[], env: Record<string, string>) => object>;
  /** By URL without the query. A `Response` sets the status. */
  routes?: Record<string, Reply | ((request: Seen) => Reply)>;
}

export const NOW_MS = Date.parse("2026-01-01T00:00:00Z");

const asText = (value: Reply) => (typeof value === "string" ? value : JSON.stringify(value));

export function mockCloud({ env = {}, files = {}, programs = {}, routes = {} }: Machine) {
  const host: CloudHost & { seen: Seen[]; nowMs: number } = {
    env,
    home: "/me",
    seen: [],
    nowMs: NOW_MS,
    wall: () => host.nowMs,
    readFile: async (path) => (files[path] === undefined ? null : asText(files[path])),
    run: async (program, args, added = {}) =>
      asText(programs[program]?.(args, added) ?? fail(`the program ${program} was not found`)),
    async fetch(request) {
      const { origin, pathname, search } = new URL(request.url);
      const { body = search } = request;
      const fields = body.startsWith("{") ? JSON.parse(body) : Object.fromEntries(new URLSearchParams(body));
      host.seen.push({ ...request, fields });
      const route = routes[origin + pathname];
      if (route === undefined) throw new Error("connection refused");
      const reply = typeof route === "function" ? route({ ...request, fields }) : route;
      return reply instanceof Response
        ? { status: reply.status, body: await reply.text() }
        : { status: 200, body: asText(reply) };
    },
  };
  return host;
}
