// The instances of a service or of a node.
import { useMemo } from "preact/hooks";
import { isObject } from "../data/agent.ts";
import { href, parameter } from "../data/place.ts";
import { catalog, journal, statusSinceMs } from "../data/store.ts";
import {
  addressOf,
  type Catalog,
  type CheckRow,
  type CatalogGroup,
  type InstanceOnNode,
  isUrl,
  statusOfCheck,
  versionOf,
  worstCheckFirst,
  worstFirst,
} from "../../src/causes/catalog.ts";
import type { ChangeLine } from "../../src/causes/changes.ts";
import { instanceFilter } from "../model/search.ts";
import { byName } from "../model/words.ts";
import { Maintenance } from "./maintenance.tsx";
import { Icon } from "./marks.tsx";
import { Age, Bar, Chip, Copy, Empty, Facts, Filter, Gone, NodeLink, Secret, Shown } from "./parts.tsx";
import { seesServices } from "./sign-in.tsx";
import { Table } from "./table.tsx";
import { RemoveUrlButton } from "./url-buttons.tsx";

const VERSIONS_MAX = 6;

/** The filter that opens one instance. */
export const queryOf = ({ node, id }: Pick<InstanceOnNode, "node" | "id">): string => `node:${node} ${id}`;

export const instanceHref = (instance: InstanceOnNode, at?: string): string =>
  href("services", instance.service, { q: queryOf(instance), ...(at && { at }) });

/** The metadata, without the two entries that a URL shows already. */
export const metaOf = ({ meta, address }: InstanceOnNode): [string, string][] =>
  Object.entries(meta ?? {}).filter(([key]) => !(isUrl(address) && (key === "scheme" || key === "base_path")));

const LABELS = [
  {
    title: "Tags",
    class: "wide tags",
    cell: (row: InstanceOnNode) => row.tags.filter((tag) => tag !== versionOf(row)).join(" "),
  },
  { title: "Version", class: "wide version", cell: versionOf },
];

/** A row can outlive its instance: as the last known state, or while it is held under the pointer. */
const Actions = ({ of }: { of: InstanceOnNode }) =>
  catalog.value.nodes.get(of.node.toLowerCase())?.instances.some(({ key }) => key === of.key) ? (
    <>
      <Maintenance of={of} />
      <RemoveUrlButton of={of} />
    </>
  ) : null;

/** `past` is the catalog of the moment in `?at=`. The list then has no times and no controls. */
export function Instances({ of, onNode = false, past }: { of: CatalogGroup; onNode?: boolean; past?: Catalog }) {
  const query = parameter("q");
  // A service's instances are sorted already.
  const sorted = useMemo(() => (onNode ? worstFirst(of.instances) : of.instances), [of]);
  const rows = useMemo(() => (query ? sorted.filter(instanceFilter(query)) : sorted), [sorted, query]);
  const versions = useMemo(() => {
    const terms = new Map<string, number>();
    for (const instance of onNode ? [] : sorted) {
      const term = `${instance.meta?.version ? "meta.version" : "tag"}:${versionOf(instance)}`;
      if (/:[^\s:]*\S$/.test(term)) terms.set(term, (terms.get(term) ?? 0) + 1);
    }
    return [...terms].sort(([a], [b]) => byName(b, a)).slice(0, VERSIONS_MAX);
  }, [sorted]);
  // The address of one instance outlives the instance.
  const namesOne = query.startsWith("node:");
  const named = namesOne ? sorted.find((each) => query === queryOf(each)) : undefined;
  const left =
    onNode || past || named || !namesOne
      ? undefined
      : journal.value.history.changes.findLast(
          ({ row, name, node, title }) =>
            row.Kind === "service" && !row.After && name === of.name && query === `node:${node} ${title}`,
        );
  const hasUrls = useMemo(() => sorted.some(({ address }) => isUrl(address)), [sorted]);
  // Names and URLs need the room of columns that would be empty.
  const labels = useMemo(() => LABELS.filter(({ cell }) => sorted.some((each) => cell(each))), [sorted]);
  const hasNodes = onNode || sorted.some(({ node }) => !isObject(node));
  return (
    <>
      {left && <Departed change={left} />}
      <Bar title="Instances">
        <Shown amount={rows.length} of={sorted.length} />
        <Chip term="status:not-passing" amount={sorted.length - of.counts.passing}>
          Not passing
        </Chip>
        {versions.length > 1 &&
          versions.map(([term, amount]) => (
            <Chip term={term} amount={amount}>
              Version {term.replace(/.*?:/, "")}
            </Chip>
          ))}
        <Filter what="instances" hint="ID or tag:NAME" />
      </Bar>
      <Table
        key={`${hasUrls}${hasNodes}`}
        isPure
        label="Instances"
        rows={rows}
        keyOf={({ key }) => key}
        empty={
          query ? undefined : (
            <Empty>{seesServices() ? "No service runs here." : "Your token cannot read any service here."}</Empty>
          )
        }
        age={past ? undefined : { title: "Changed", kind: "instance", instancesOf: (row) => [row] }}
        columns={[
          {
            title: "Instance",
            cell: (row) => (
              <>
                <Icon name={row.status} />
                <a class="name" href={instanceHref(row, past && parameter("at"))}>
                  {row.id}
                </a>
              </>
            ),
          },
          ...(!hasNodes
            ? []
            : [
                onNode
                  ? {
                      title: "Service",
                      class: "wide",
                      cell: ({ service }: InstanceOnNode) => (
                        <a class="dim" href={href("services", service)}>
                          {service}
                        </a>
                      ),
                    }
                  : { title: "Node", class: "wide", cell: ({ node }: InstanceOnNode) => <NodeLink name={node} /> },
              ]),
          { title: "Address", cell: ({ address }) => <Copy text={address} /> },
          ...labels,
          ...(past
            ? []
            : [
                {
                  title: "Actions",
                  class: `${hasUrls ? "two" : "m"} end wide controls`,
                  cell: (row: InstanceOnNode) => <Actions of={row} />,
                },
              ]),
        ]}
      />
      {rows.length > 0 && !left && <InstanceDetail instance={rows.length === 1 ? rows[0] : named} past={past} />}
    </>
  );
}

function Departed({ change: { row, title, node, atMs } }: { change: ChangeLine }) {
  const { Address, Port, Tags } = row.Before ?? {};
  const URL = addressOf(row.Before ?? {});
  const where = isUrl(URL) ? { URL } : { Address, Port };
  return (
    <>
      <Gone what={`${title} was removed${isObject(node) ? "" : ` from ${node}`}`} ms={atMs} />
      <Facts
        title={title}
        facts={Object.entries({ Node: !isObject(node) && node, ...where, Tags: Tags?.join(" ") }).filter(
          ([, value]) => value,
        )}
      />
    </>
  );
}

function InstanceDetail({ instance, past }: { instance: InstanceOnNode | undefined; past?: Catalog }) {
  if (instance === undefined) return null;
  const ofNode = (past ?? catalog.value).nodes.get(instance.node.toLowerCase())?.checks ?? [];
  return (
    <>
      <Bar title={`Checks of ${instance.id}`}>
        {!isObject(instance.node) && <NodeLink name={instance.node} />}
        <span class="narrow">{!past && <Actions of={instance} />}</span>
      </Bar>
      <Checks of={[...instance.checks, ...ofNode]} isPast={!!past} />
      <Facts
        title={`Metadata of ${instance.id}`}
        facts={metaOf(instance).map(([key, value]) => [
          key,
          <Secret name={key} text={value}>
            {value}
          </Secret>,
        ])}
      />
    </>
  );
}

export function Checks({ of: all, isPast }: { of: readonly CheckRow[]; isPast?: boolean }) {
  const of = all.filter(({ Node, CheckID }) => CheckID !== "serfHealth" || !isObject(Node));
  if (of.length === 0) return <Empty>There are no checks.</Empty>;
  return (
    <div class="problems">
      {of.toSorted(worstCheckFirst).map((check) => (
        <article key={`${check.Node}/${check.CheckID}`} class={`problem is-${statusOfCheck(check)}`}>
          <Icon name={statusOfCheck(check)} />
          <p class="title">
            <b>{check.Name}</b> <span class="dim">{check.Notes || check.CheckID}</span>
          </p>
          {!isPast && <Age ms={statusSinceMs(check)} before="for " />}
          {check.Output && <pre class="output">{check.Output}</pre>}
        </article>
      ))}
    </div>
  );
}
