// The routes of /v1/acl for auth methods, binding rules, login and logout.
import { type BodyOf, stored, variablesBody } from "../../http/routes/acl-body.ts";
import { aclReadRoute, aclRoute, agreedId, recordRoutes } from "../../http/routes/acl-shared.ts";
import { tokenShape } from "../../http/routes/acl-tokens.ts";
import { record, tenancy } from "../../http/body-decoders.ts";
import type { Context } from "../../http/handler-context.ts";
import { jsonEncoding } from "../../http/json-encoding.ts";
import type { Reply } from "../../http/reply.ts";
import type { RouteRow } from "../../http/route-table.ts";
import type { StoredAuthMethod, AclBindingRule } from "../../types/acl.ts";
import { duration, map, nullable, raw, string } from "../../util/decode-json.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { stringifyJson } from "../../util/json.ts";
import {
  aclLogin,
  aclLogout,
  aclMethodDelete,
  aclMethodGet,
  aclMethodList,
  aclMethodSet,
  aclRuleDelete,
  aclRuleGet,
  aclRuleList,
  aclRuleSet,
} from "./endpoints.ts";

/** An auth method. */
export const methodBody: BodyOf<typeof aclMethodSet> = record(
  {
    Name: string,
    Type: string,
    DisplayName: string,
    Description: string,
    MaxTokenTTL: duration,
    TokenLocality: string,
    Config: nullable(map(raw)),
  },
  stored,
);

/** A binding rule. */
export const ruleBody: BodyOf<typeof aclRuleSet> = record(
  {
    ID: string,
    Description: string,
    AuthMethod: string,
    Selector: string,
    BindType: string,
    BindName: string,
    BindVars: nullable(variablesBody),
  },
  stored,
);

/** A login. */
const loginBody: BodyOf<typeof aclLogin> = record(
  { AuthMethod: string, BearerToken: string, Meta: map(string) },
  tenancy,
);

const methodList = jsonEncoding<Omit<StoredAuthMethod, "Config">[]>("methods", (methods, pretty) =>
  stringifyJson(methods.map(methodShape), pretty),
);

/** The feature's routes. */
export const loginRoutes: readonly RouteRow[] = [
  aclRoute("POST login", "Exchanges a bearer token for an ACL token", login),
  aclRoute("POST logout", "Deletes the request's token, if a login created it", async (c) =>
    c.reply(await c.command(aclLogout, {})),
  ),

  aclReadRoute("binding-rules", "Lists binding rules", listRules, ["authmethod"]),
  ...recordRoutes({ noun: "binding rule", key: "ID", get: aclRuleGet, put: putRule, remove: aclRuleDelete }),

  aclReadRoute("auth-methods", "Lists auth methods", (c) => c.read(aclMethodList, null, methodList(c.pretty))),
  ...recordRoutes<StoredAuthMethod>({
    noun: "auth method",
    key: "name",
    get: aclMethodGet,
    put: putMethod,
    remove: aclMethodDelete,
    shape: methodShape,
  }),
];

function listRules(c: Context): Reply | Promise<Reply> {
  return c.readJson(aclRuleList, { method: c.query.get("authmethod") ?? "" });
}

async function putRule(c: Context): Promise<AclBindingRule> {
  const draft = await c.json(ruleBody, "BindingRule decoding failed");
  return c.command(aclRuleSet, { ...draft, ID: agreedId(c.tail, draft.ID, "BindingRule ID") });
}

async function putMethod(c: Context): Promise<StoredAuthMethod> {
  const draft = await c.json(methodBody, "AuthMethod decoding failed");
  return c.command(aclMethodSet, { ...draft, Name: agreedId(c.tail || draft.Name, draft.Name, "AuthMethod Name") });
}

function methodShape(method: Omit<StoredAuthMethod, "Config">): unknown {
  const ttlMs = method.MaxTokenTTL;
  return ttlMs === undefined ? method : { ...method, MaxTokenTTL: formatDuration(Math.round(ttlMs * nsPerMs)) };
}

async function login(c: Context): Promise<Reply> {
  return c.reply(tokenShape(await c.command(aclLogin, await c.json(loginBody, "Failed to decode request body"))));
}
