// Finds the token of a request: https://developer.hashicorp.com/consul/api-docs/api-structure#authentication
import type { QueryString } from "./query-string.ts";
import type { HttpRequest } from "./request.ts";

const BEARER = /^bearer +(\S.*)$/i;

/** The first token that is not empty: `?token=`, `X-Consul-Token`, then a bearer token. Empty if there is none. */
export function tokenOf(request: Pick<HttpRequest, "header">, query: QueryString | null): string {
  const token = (query?.text && query.get("token")) || request.header("x-consul-token");
  if (token) return token;
  const authorization = request.header("authorization");
  return authorization === null ? "" : (BEARER.exec(authorization)?.[1]?.trim() ?? "");
}
