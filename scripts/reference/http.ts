// The HTTP reference, from the route table and the permissions observed in permissions.ts.
import { PRESENT_PARAMS, type RouteRow } from "../../src/http/route-table.ts";
import { routes } from "../whole-api.ts";
import { code, codeList, page, plain, table } from "./markdown.ts";
import { observePermissions, type OpenUse } from "./permissions.ts";
import { isServed } from "./served-routes.ts";

const STREAM_PARAMS = ["since", "gzip", "stale", "consistent", "max_stale"];

/** Parameters that many routes share, by the name that the page gives them. */
const PARAM_SETS: [string, readonly string[]][] = [
  ["read options", PRESENT_PARAMS],
  ["stream options", STREAM_PARAMS],
];

const INTRODUCTION = `Request and reply bodies follow [Consul's API](https://developer.hashicorp.com/consul/api-docs), apart from
[these differences](../differences.md). Routes also accept \`dc\`, \`token\` and \`pretty\`. "Read options" means
${codeList(PRESENT_PARAMS)}. "Stream options" means ${codeList(STREAM_PARAMS)}.

Every agent serves an OpenAPI 3.1 document at \`/v1/openapi.json\`, with all parameters and the schemas of requests and
replies. The package exports it as \`proconsul/openapi.json\`.

Permissions apply when ACLs are enabled. The tables show what a typical request needs for its key, node or
service. A request that touches more can need more, such as a proxy registration or a mixed transaction.

- **Filtered by:** the reply omits whatever the token lacks this permission for.
- **Any token:** any valid token works, including the anonymous one.
- **None:** no permission is checked.
- \`key:list\` applies only with \`acl.enable_key_list_policy\`.`;

/** Renders the page. */
export async function httpPage(): Promise<string> {
  const missing = routes.filter((route) => !isServed(route));
  const served = routes.filter(isServed);
  const open: OpenUse[] = [];
  const permissions = await observePermissions(served, (use) => void open.push(use));
  const row = (route: RouteRow): string[] => [
    code(`${route.method} ${pathOf(route)}`),
    plain(route.summary),
    [parameters(route), route.takesIdempotencyKey && "[idempotency key](../idempotency.md)"].filter(Boolean).join(", "),
    permissions.get(route) as string,
  ];
  return page(
    "HTTP API",
    INTRODUCTION,
    ...withoutToken(open),
    ...[...new Set(served.map(areaOf))]
      .sort()
      .flatMap((area) => [
        `## ${area}`,
        table(
          ["route", "purpose", "parameters", "permission"],
          served.filter((route) => areaOf(route) === area).map(row),
        ),
      ]),
    "## Not supported",
    codeList(new Set(missing.map(pathOf))),
  );
}

/** The routes that an agent which denies by default does not refuse. test/system/docs checks this against an agent. */
function withoutToken(uses: readonly OpenUse[]): string[] {
  const nameOf = ({ route, label }: OpenUse): string =>
    code(`${route.method} ${pathOf(route)}`) + (label === undefined ? "" : ` (${label})`);
  return [
    "## Without a token",
    `A request without a token has the rights of \`acl.tokens.default\`, or else of the anonymous token. Even if that has none
and ACLs deny by default, anybody who reaches the port gets the web UI's files and these routes. Close one with
\`http_config.block_endpoints\`. \`bootstrap\` works only once, \`login\` needs a bearer token, and \`logout\` a token from a login.`,
    uses
      .filter(({ isFiltered }) => !isFiltered)
      .map((use) => `- ${nameOf(use)}`)
      .join("\n"),
    `These answer too, but leave out every row. Their headers may still show the index, and that rows were left out. There
are two exceptions:

- Anybody who knows a prepared query's name or ID learns its service, and gets what the query's own token may read.
- Anybody may read the global entries \`proxy-defaults\` and \`mesh\`, and the times of their changes.
  [Their old values](../history.md#secrets) need write access.`,
    uses
      .filter(({ isFiltered }) => isFiltered)
      .map(nameOf)
      .join(", "),
  ];
}

const areaOf = ({ path }: RouteRow): string => (path.startsWith("/v3/") ? "xds" : (path.split("/")[2] ?? path));

const pathOf = ({ path, tail }: RouteRow): string => path.replace("*", `:${tail}`);

function parameters({ params }: RouteRow): string {
  const found = PARAM_SETS.find(([, set]) => set.every((name) => params.includes(name)));
  if (found === undefined) return codeList(params);
  const [label, set] = found;
  return [...params.filter((name) => !set.includes(name)).map(code), label].join(", ");
}
