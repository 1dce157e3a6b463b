// Converts between addresses and views. Verbs go in the query, so that no name is reserved.

/** What an address shows. */
export interface PageLocation {
  /** Empty for the agent's own. */
  readonly datacenter: string;
  readonly view: string;
  /** The open item, or empty for the list. */
  readonly name: string;
  readonly query: URLSearchParams;
}

const CONSUL_VIEWS = new Map([
  ["overview", "cluster"],
  ["intentions", "intentions"],
  ["", "now"],
]);

/** Parses a path below the page's root. Accepts the addresses of Consul's page too. */
export function placeOf(path: string, search: string): PageLocation {
  const [datacenter = "", view = "", ...rest] = path.split("/").map(decode);
  const query = new URLSearchParams(search);
  const renamed = CONSUL_VIEWS.get(view);
  if (renamed !== undefined) return { datacenter, view: renamed, name: "", query };
  let name = rest.join("/");
  if (view === "kv") name = name.replace(/\/edit$/, "");
  if (view === "services" && rest[1] === "instances" && rest[3] && !query.has("q"))
    query.set("q", `node:${rest[2]} ${rest[3]}`);
  if (view === "services" || view === "nodes") name = rest[0] ?? "";
  return { datacenter, view, name: query.get("name") ?? name, query };
}

/** Names that a browser, a proxy or `placeOf` would rewrite in a path. They go in the query instead. */
const FRAGILE = /^\/|\/\/|(?:^|\/)\.\.?(?:\/|$)|\/edit$|[\p{C}\p{Z}]/u;

/** The address of a view, relative to the page's root. */
export function addressOf(datacenter: string, view: string, name = "", query: Record<string, string> = {}): string {
  const inQuery = FRAGILE.test(name) || ((view === "services" || view === "nodes") && name.includes("/"));
  const parts = [datacenter, view, ...(name === "" || inQuery ? [] : name.split("/"))];
  const search = `${new URLSearchParams(inQuery ? { name, ...query } : query)}`.replace(/=(?=&|$)/g, "");
  return parts.map(encodeURIComponent).join("/") + (search && `?${search.replaceAll("%3A", ":")}`);
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** The views, in the order of the navigation. */
export const VIEW_TITLES: Readonly<Record<string, string>> = {
  now: "Now",
  alerts: "Alerts",
  services: "Services",
  nodes: "Nodes",
  kv: "Keys",
  locks: "Locks",
  config: "Config",
  cluster: "Cluster",
  acls: "Access",
};

/** Fills in `ui_config.dashboard_url_templates.service`. Null unless the template is a web address. */
export function dashboardUrl(template: string, service: string, datacenter: string): string | null {
  const values = new Map([
    ["Service.Name", service],
    ["Service.Namespace", "default"],
    ["Service.Partition", "default"],
    ["Datacenter", datacenter],
  ]);
  if (!/^https?:\/\//i.test(template)) return null;
  return template.replace(/{{\s*(.*?)\s*}}/g, (_, name: string) => encodeURIComponent(values.get(name) ?? ""));
}
