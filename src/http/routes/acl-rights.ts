// The routes that say what a token may do. Consul's web page uses /v1/internal/acl/authorize. /v1/acl/explain also
// names the deciding rule, and is not in Consul.
import type { Explanation } from "../../acl/explain.ts";
import { hasNames, RESOURCES } from "../../acl/policy.ts";
import type { Need } from "../../acl/rights.ts";
import { rightsCheck, rightsExplain } from "../../agent/actions/token-permissions.ts";
import { aclsDisabled } from "../../endpoint/acl/server-view.ts";
import { invalid } from "../../types/error.ts";
import { type Decoded, list, object, string } from "../../util/decode-json.ts";
import { quote } from "../../util/quote.ts";
import type { Context } from "../handler-context.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

const QUESTIONS_MAX = 64;
const question = object({ Resource: string, Segment: string, Access: string });
type Question = Decoded<typeof question>;

/** The routes about a token's rights. */
export const aclRightsRoutes: readonly RouteRow[] = [
  {
    method: "POST",
    path: "/v1/internal/acl/authorize",
    params: [],
    summary: "Tells which of some permissions the token has",
    handle: authorize,
  },
  {
    method: "POST",
    path: "/v1/acl/explain",
    params: ["accessor"],
    summary: "Tells which rule allows or refuses each of some permissions; not in Consul",
    handle: explain,
  },
];

async function authorize(c: Context): Promise<Reply> {
  const questions = await questionsOf(c);
  const allowed = await c.act(rightsCheck, questions.map(needOf));
  return c.reply(
    questions.map(({ Resource, Segment, Access }, at) => ({
      Resource,
      ...(Segment === "" ? {} : { Segment }),
      Access,
      Allow: allowed[at],
    })),
  );
}

async function explain(c: Context): Promise<Reply> {
  const questions = await questionsOf(c);
  const found = await c.act(rightsExplain, { accessor: c.query.get("accessor") ?? "", needs: questions.map(needOf) });
  return c.reply(
    found.map((each, at) => ({
      ...questions[at],
      Allow: each.isAllowed,
      Rule: each.deciding[0]?.rule ?? "",
      Source: sourceOf(each),
    })),
  );
}

function sourceOf({ deciding, more, reason }: Explanation): string {
  const origins = deciding.map(
    ({ kind, name, role }) => `${kind} ${quote(name)}${role === undefined ? "" : ` of role ${quote(role)}`}`,
  );
  return origins.length === 0 ? reason : origins.join(", ") + (more === undefined ? "" : ` and ${more} more`);
}

async function questionsOf(c: Context): Promise<Question[]> {
  if (!c.agent.config.acl.enabled) throw aclsDisabled();
  const questions = await c.json(list(question), "Failed to decode request body");
  if (questions.length <= QUESTIONS_MAX) return questions;
  throw invalid(`Refusing to process more than ${QUESTIONS_MAX} authorizations at once`);
}

function needOf({ Resource, Segment, Access }: Question): Need {
  const resource = RESOURCES.find((each) => each === Resource);
  if (resource === undefined) throw invalid(`Invalid ACL resource requested: ${quote(Resource)}`);
  const name = hasNames(resource) ? Segment : "";
  const access = Access.toLowerCase();
  if (access === "read" || access === "write" || (access === "list" && resource === "key"))
    return { resource, name, access };
  if (access === "write-prefix" && resource === "key") return { resource, name, access: "write", scope: "prefix" };
  throw invalid(`Invalid access level for ${resource} resource: ${Access}`);
}
