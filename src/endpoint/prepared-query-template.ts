// Prepared query templates: https://developer.hashicorp.com/consul/api-docs/query#prepared-query-templates. A template
// matches names by prefix and is rendered with the requested name.
import { compilePattern, type Pattern, re2 } from "../filter/regex.ts";
import { OperationalError } from "../types/error.ts";
import type { PreparedQuery } from "../types/records.ts";
import { toUserMap } from "../util/user-map.ts";

const TEMPLATE_TYPE = "name_prefix_match";
/**
 * Matches `${…}`, and also a `${` that is never closed. Otherwise the search for its `}` would start again at each
 * later `${`, which takes quadratic time.
 */
const VARIABLE = /\$\{([^}]*)(\}|$)/g;
/** Bounds the text that variables expand to. A template with many of them would multiply a long requested name. */
const FILLED_MIB_MAX = 4;

type Template = Pick<PreparedQuery, "Name" | "Template" | "Service">;

/**
 * Expands every `${…}` in the query's `Service`. The API accepts no `Peer` and no `SamenessGroup` there.
 * @throws OperationalError for an unknown one, or too much text.
 */
export function renderTemplate<Q extends Template>(query: Q, name: string): Q {
  const groups = groupsOf(query.Template.Regexp, name);
  let chars = 0;
  const put = (text: string): string =>
    text.replaceAll(VARIABLE, (all, expression: string, end: string) => {
      if (end === "") return all;
      const variable = expression.trim();
      const value = valueOf(variable, name, query.Name, groups);
      if (value === null)
        throw new OperationalError("refused", `Bad format '${text}': unknown variable ${JSON.stringify(variable)}`);
      if ((chars += value.length) > FILLED_MIB_MAX * 2 ** 20)
        throw new OperationalError(
          "refused",
          `The template's variables exceed ${FILLED_MIB_MAX} MiB: use a shorter name`,
        );
      return value;
    });
  const { Service, Template } = query;
  const tags = Service.Tags?.map(put) ?? null;
  const maps = (map: Record<string, string> | null): Record<string, string> | null =>
    map === null ? null : toUserMap(Object.entries(map).map(([key, value]) => [key, put(value)] as const));
  return {
    ...query,
    Service: {
      ...Service,
      Service: put(Service.Service),
      Near: put(Service.Near),
      IgnoreCheckIDs: Service.IgnoreCheckIDs?.map(put) ?? null,
      Tags: Template.RemoveEmptyTags ? (tags?.filter((tag) => tag !== "") ?? null) : tags,
      NodeMeta: maps(Service.NodeMeta),
      ServiceMeta: maps(Service.ServiceMeta),
      Failover: {
        ...Service.Failover,
        Datacenters: Service.Failover.Datacenters?.map(put) ?? null,
        Targets:
          Service.Failover.Targets?.map(({ Peer, Datacenter }) => ({ Peer: put(Peer), Datacenter: put(Datacenter) })) ??
          null,
      },
    },
  };
}

/** @throws OperationalError if the template would fail whenever it runs. */
export function checkTemplate(query: Template): void {
  const { Type } = query.Template;
  if (Type === "") return;
  if (Type !== TEMPLATE_TYPE) throw new OperationalError("refused", `Bad Template.Type '${Type}'`);
  renderTemplate(query, query.Name);
}

function compile(expression: string): Pattern {
  re2();
  try {
    return compilePattern(expression);
  } catch (error) {
    throw new OperationalError("refused", `Bad Regexp: ${(error as Error).message}`);
  }
}

/** The capture groups, starting with the whole match. Empty if there is no expression or no match. */
function groupsOf(expression: string, name: string): string[] {
  if (expression === "") return [];
  const matcher = compile(expression).matcher(name);
  if (!matcher.find()) return [];
  const groups: string[] = [];
  for (let i = 0; i <= matcher.groupCount(); i++) groups.push(matcher.group(i) ?? "");
  return groups;
}

/** Null for an unknown variable. */
function valueOf(variable: string, full: string, prefix: string, groups: readonly string[]): string | null {
  switch (variable) {
    case "name.full":
      return full;
    case "name.prefix":
      return prefix;
    case "name.suffix":
      return full.slice(prefix.length);
    case "agent.segment":
      return "";
  }
  const match = /^match\((\d+)\)$/.exec(variable);
  return match === null ? null : (groups[Number(match[1])] ?? "");
}
