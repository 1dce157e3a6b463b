// Removes values that our API accepts but that crash a Consul server when it restores them.
import { sameData } from "../../../state/deep-equal.ts";
import { isTemplate } from "../../../state/tables/queries.ts";
import type { PreparedQuery } from "../../../types/records.ts";
import { isObject } from "../../../util/is-object.ts";
import { toUserMap } from "../../../util/user-map.ts";
import type { Losses } from "./left-out.ts";
import { renders } from "./cross-check-rows.ts";
import type { RowSet } from "./row-set.ts";

const WAN_FEDERATION = "consul-wan-federation";

/**
 * Changes `rows` in place, and reports each loss.
 * @param minor the minor version of the target Consul.
 * @param base the rows of that Consul's own snapshot, which it is known to accept.
 */
export function makeRestorable(rows: RowSet, minor: number, base: RowSet | undefined, losses: Losses): void {
  for (const [key, service] of rows.of("services")) {
    let { Meta, Connect } = service;
    const name = `${service.Node}/${service.ID}`;
    if (minor < 8 && Meta?.[WAN_FEDERATION] !== undefined) {
      Meta = toUserMap(Object.entries(Meta).filter(([each]) => each !== WAN_FEDERATION));
      losses.add(`values of ${WAN_FEDERATION}, which needs Consul 1.8`, name);
    }
    // The catalog stores the other fields of `Connect` without checking their types.
    if (Object.keys(Connect).some((field) => field !== "Native")) {
      Connect = { Native: Connect["Native"] === true };
      losses.add("values of Connect.SidecarService and Connect.PeerMeta", name);
    }
    rows.of("services").set(key, { ...service, Meta, Connect });
  }
  for (const [key, check] of rows.of("checks")) {
    if (!(Number(check.Definition["OutputMaxSize"]) < 0)) continue;
    rows.of("checks").set(key, { ...check, Definition: { ...check.Definition, OutputMaxSize: 0 } });
    losses.add("negative values of OutputMaxSize", `${check.Node}/${check.CheckID}`);
  }
  for (const [key, entry] of rows.of("config")) {
    const Config = withoutNulls(entry["Config"]);
    if (sameData(Config, entry["Config"])) continue;
    rows.of("config").set(key, { ...entry, Config });
    losses.add("null values in proxy-defaults");
  }
  for (const [key, query] of rows.of("queries")) {
    if (compilesInConsul(query) || sameData(query, base?.of("queries").get(key))) continue;
    rows.of("queries").delete(key);
    losses.add("query templates with unsupported expressions", query.Name);
  }
}

function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.filter((item) => item !== null).map(withoutNulls);
  if (!isObject(value)) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== null);
  return toUserMap(fields.map(([name, field]) => [name, withoutNulls(field)]));
}

/** Older versions of Go know only `(?P<name>…)`. Consul also refuses huge group numbers. */
const compilesInConsul = (query: PreparedQuery): boolean =>
  !isTemplate(query) ||
  (renders(query) &&
    !query.Template.Regexp.includes("(?<") &&
    !/match\((?:0\d|\d{10})/.test(JSON.stringify(query.Service)));
