// The routes of /v1/acl that deal with tokens: https://developer.hashicorp.com/consul/api-docs/acl/tokens
import { aclTokenGet, aclTokenList, aclTokenSelf, type TokenDetails } from "../../endpoint/acl/token-reads.ts";
import {
  aclTokenBootstrap,
  aclTokenClone,
  aclTokenCreate,
  aclTokenDelete,
  aclTokenUpdate,
  NO_SUCH_TOKEN,
} from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import type { StoredToken } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import { stringifyJson } from "../../util/json.ts";
import { bootstrapBody, tokenBody } from "./acl-body.ts";
import { aclReadRoute, aclRecord, aclRoute, agreedId } from "./acl-shared.ts";
import type { Context } from "../handler-context.ts";
import { type Encoding, jsonEncoding } from "../json-encoding.ts";
import { jsonReply, type Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

/** The routes for tokens and bootstrap. */
export const aclTokenRoutes: readonly RouteRow[] = [
  aclRoute("PUT bootstrap", "Creates the first management token", bootstrap),
  aclReadRoute("tokens", "Lists tokens", listTokens, ["policy", "role", "authmethod", "servicename"]),
  aclRoute("PUT token", "Creates a token", put),
  aclReadRoute("token/self", "Reads the request's token", readSelf),
  aclReadRoute("token/:token", "Reads a token", get, ["expanded"]),
  aclRoute("PUT token/:token", "Updates a token, or copies it (/clone)", put),
  aclRoute("DELETE token/:token", "Deletes a token", async (c) =>
    c.reply(await c.command(aclTokenDelete, { id: accessorOf(c) })),
  ),
];

const CLONE = "/clone";

const accessorOf = (c: Context): string => c.requireTail("Missing token AccessorID");

/** A token in the API's format. */
export const tokenShape = (token: StoredToken): object => ({
  ...token,
  ...(token.ExpirationTime !== undefined && { ExpirationTime: expiry(token.ExpirationTime) }),
  CreateTime: new Date(token.CreateTime).toISOString(),
});

const tokenList = jsonEncoding<StoredToken[]>("tokens", (tokens, pretty) =>
  stringifyJson(tokens.map(tokenShape), pretty),
);

async function bootstrap(c: Context): Promise<Reply> {
  const { BootstrapSecret: secret } = await c.optionalJson(bootstrapBody, "Request decoding failed");
  // The secret is chosen here, so that only this agent can repeat the write and get the token.
  const token = await c.command(aclTokenBootstrap, { secret: secret || uuid(c.agent.platform.random(16)) });
  return c.reply({ ID: token.SecretID, ...tokenShape(token) });
}

async function put(c: Context): Promise<Reply> {
  const draft = await c.json(tokenBody, "Token decoding failed");
  if (c.tail === "") return c.reply(tokenShape(await c.command(aclTokenCreate, draft)));
  const token = c.tail.endsWith(CLONE)
    ? c.command(aclTokenClone, { id: c.tail.slice(0, -CLONE.length), description: draft.Description })
    : c.command(aclTokenUpdate, { ...draft, AccessorID: agreedId(c.tail, draft.AccessorID, "Token Accessor ID") });
  return c.reply(tokenShape(await token));
}

function listTokens(c: Context): Reply | Promise<Reply> {
  const given = (name: string): string => c.query.get(name) ?? "";
  const filters = {
    policy: given("policy"),
    role: given("role"),
    authMethod: given("authmethod"),
    serviceName: given("servicename"),
  };
  return c.read(aclTokenList, filters, tokenList(c.pretty));
}

async function readSelf(c: Context): Promise<Reply> {
  try {
    return await c.read(aclTokenSelf, { secret: c.token }, aclRecord(c, "token", tokenShape));
  } catch (error) {
    const isUnknown = error instanceof OperationalError && error.code === "permission-denied";
    throw isUnknown ? new OperationalError("permission-denied", NO_SUCH_TOKEN, { subcode: "no-such-token" }) : error;
  }
}

function get(c: Context): Reply | Promise<Reply> {
  const expanded = c.query.has("expanded");
  const encoding = expanded ? expandedToken(c) : aclRecord(c, "token", tokenShape);
  return c.read(aclTokenGet, { id: accessorOf(c), expanded }, encoding);
}

/**
 * Encodes a token for `?expanded`. It has a policy for each of its identities, so that list can be long, and is encoded
 * in steps. The token's other fields are encoded only once.
 */
function expandedToken(c: Context): Encoding<TokenDetails | null> {
  const { acl, nodeName } = c.agent.config;
  const shape = (token: StoredToken): object => ({
    ...tokenShape(token),
    NamespaceDefaultPolicyIDs: null,
    NamespaceDefaultRoleIDs: null,
    AgentACLDefaultPolicy: acl.defaultPolicy,
    AgentACLDownPolicy: acl.downPolicy,
    ResolvedByAgent: nodeName,
  });
  const plain = aclRecord(c, "token", shape);
  let others: { of: unknown; text: string } | undefined;
  return {
    form: plain.form,
    list: "ExpandedPolicies",
    encode(token, headers) {
      if (token?.ExpandedPolicies === undefined) return plain.encode(token, headers);
      const { ExpandedPolicies, ...rest } = token;
      if (others === undefined || others.of !== rest.ExpandedRoles)
        others = { of: rest.ExpandedRoles, text: stringifyJson(shape(rest), c.pretty).slice(1) };
      const policies = stringifyJson({ ExpandedPolicies }, c.pretty);
      return jsonReply(`${policies.slice(0, policies.lastIndexOf("]") + 1)},${others.text}`, headers);
    },
  };
}

/** Without trailing zeros, as in Go, so that a time in whole seconds is read as it was written. */
const expiry = (ms: number): string => new Date(ms).toISOString().replace(/\.?0*Z$/, "Z");
