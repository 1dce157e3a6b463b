// The list of services, and one service.
import { computed } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { agent, dnsName } from "../data/agent.ts";
import { now } from "../data/connection.ts";
import { useNames } from "../data/keys.ts";
import { copy } from "../data/notices.ts";
import { datacenter, href, parameter } from "../data/place.ts";
import { may } from "../data/rights.ts";
import { catalog, hasMachines, journal, lastChangeMs, problems, services } from "../data/store.ts";
import { dashboardUrl } from "../model/address.ts";
import { entry, type CatalogGroup, isUrl, tagsOf } from "../../src/causes/catalog.ts";
import { mentions } from "../../src/causes/changes.ts";
import { hasNoOwnService, remarkOn } from "../../src/causes/overview.ts";
import { trafficSummary } from "../../src/causes/problems.ts";
import { concerns } from "../../src/causes/routes.ts";
import { serviceFilter, termsOf } from "../model/search.ts";
import { byName, clockTime, count, someOf } from "../model/words.ts";
import { Changes } from "./changes.tsx";
import { Instances, metaOf } from "./instances.tsx";
import { Icon, Legend, Marks, Passing } from "./marks.tsx";
import { onDemand } from "./on-demand.tsx";
import {
  Bar,
  Button,
  Chip,
  Copy,
  Empty,
  Facts,
  Filter,
  Gone,
  Head,
  Secret,
  Shown,
  Split,
  useLastKnown,
} from "./parts.tsx";
import { Problems } from "./problems.tsx";
import { CATALOG_RULES, Denied, Missing, seesCatalog } from "./sign-in.tsx";
import { Table } from "./table.tsx";
import { AddUrlButton } from "./url-buttons.tsx";

const ServiceHistory = onDemand("ServiceHistory");
const InstanceHistory = onDemand("InstanceHistory");
const Past = onDemand("Past");
const ServiceIntentions = onDemand("ServiceIntentions");
const ServiceRoutes = onDemand("ServiceRoutes");
const FirstService = onDemand("FirstService");

const isEmpty = computed(() => hasNoOwnService(services.value));

export const Services = () => (
  <div class="pane">
    <Head title="Services" text={trafficSummary(catalog.value)}>
      {hasMachines.value && (
        <a class="link" href={href("intentions")}>
          Intentions
        </a>
      )}
      {(!isEmpty.value || may("write", "service") === false) && <AddUrlButton />}
    </Head>
    <ServiceTable />
  </div>
);

/** Cached by service, which stays the same object until one of its nodes changes. */
const remarks = new WeakMap<CatalogGroup, string>();
function remarkCell(service: CatalogGroup): string {
  if (!remarks.has(service)) remarks.set(service, remarkOn(service, "\u2002"));
  return remarks.get(service)!;
}

const addressCell = ({ instances }: CatalogGroup) =>
  instances.length === 1 ? (
    <Copy text={instances[0]!.address} />
  ) : (
    <span class="dim">{count(instances.length, "address", "addresses")}</span>
  );

const TODAY = "changed:today";
const midnightMs = computed(() => new Date(now.value).setHours(0, 0, 0, 0));
const changedToday = computed(() =>
  services.value.filter(({ name }) => (lastChangeMs("services", name) ?? 0) >= midnightMs.value),
);

export function ServiceTable({ title }: { title?: string }) {
  const all = services.value;
  const query = parameter("q");
  const terms = termsOf(query);
  const candidates = terms.includes(TODAY) ? changedToday.value : all;
  const rows = useMemo(
    () => candidates.filter(serviceFilter(terms.filter((term) => term !== TODAY).join(" "))),
    [candidates, query],
  );
  if (!catalog.value.isLoaded) return <Missing of={catalog.value} what="services" rule={CATALOG_RULES} />;
  if (all.length === 0 && !seesCatalog()) return <Denied what="services" rule={CATALOG_RULES} />;
  if (all.length === 0) return <FirstService />;
  return (
    <>
      <Bar title={title}>
        <Shown amount={rows.length} of={all.length} />
        <Chip term="status:not-passing" amount={all.filter(({ status }) => status !== "passing").length}>
          Not passing
        </Chip>
        <Chip
          term="status:critical"
          amount={all.filter(({ counts, status }) => status === "critical" || counts.hit > 0).length}
        >
          Critical
        </Chip>
        <Chip term={TODAY} amount={changedToday.value.length}>
          Changed today
        </Chip>
        <Filter what="services" hint="name or tag:NAME" />
      </Bar>
      {rows.length > 0 && <Legend />}
      <Table
        key={hasMachines.value}
        isPure
        label="Services"
        rows={rows}
        keyOf={({ name }) => name}
        age={{ title: "Changed", kind: "services", instancesOf: ({ instances }) => instances }}
        columns={[
          {
            title: "Service",
            cell: ({ name, status }) => (
              <>
                <Icon name={status} />
                <a class="name" href={href("services", name)}>
                  {name}
                </a>
              </>
            ),
          },
          { title: "Instances", class: "l clip", cell: (row) => <Marks of={row} /> },
          { title: "Passing", class: "s end", cell: (row) => <Passing of={row} /> },
          { title: "Tags", class: "wide tags", cell: remarkCell },
          hasMachines.value
            ? { title: "DNS name", class: "wide", cell: ({ name }) => <Copy text={dnsName(name)} /> }
            : { title: "Address", class: "wide", cell: addressCell },
        ]}
      />
      {isEmpty.value && <FirstService />}
    </>
  );
}

const mayNameInstance = computed(() => parameter("q").startsWith("node:"));

export function Service({ name }: { name: string }) {
  const { known: service, goneMs } = useLastKnown(catalog.value.services.get(name), ({ instances }) => [
    ["service", name],
    ["node", instances[0]!.node],
  ]);
  const own = useMemo(() => problems.value.filter((problem) => concerns(problem, name)), [problems.value]);
  const at = parameter("at");
  const side = useMemo(
    () =>
      at ? (
        <p class="dim">DNS names, intentions, keys and changes are shown only for the present.</p>
      ) : (
        <>
          {service && <ServiceFacts service={service} />}
          {/* Only sidecars enforce intentions, and they need machines. */}
          {hasMachines.value && (
            <>
              <Bar title="Intentions" />
              <ServiceIntentions name={name} />
            </>
          )}
          <ServiceKeys name={name} />
          <Changes about={(change) => change.view !== "nodes" && mentions(change.name, name)} />
        </>
      ),
    [service, at, hasMachines.value],
  );
  const dashboard = dashboardUrl(agent.value?.DashboardURL ?? "", name, datacenter.value);
  const isShown = service !== undefined || (catalog.value.isLoaded && seesCatalog());
  return (
    <Split side={isShown && side}>
      {at && isShown ? (
        <Head title={name} text="You are looking at an earlier moment" />
      ) : service === undefined ? (
        <Unknown view="services" name={name} />
      ) : (
        <Head
          title={
            <>
              {!goneMs && <Icon name={service.status} />}
              {name}
            </>
          }
          text={
            goneMs
              ? "Not registered"
              : `${service.counts.passing} of ${count(service.instances.length, "instance")} passing`
          }
        >
          {dashboard && <Button run={() => void open(dashboard, "_blank", "noreferrer")}>Open dashboard</Button>}
          {service.instances.some(({ address }) => isUrl(address)) && <AddUrlButton service={name} />}
          {hasMachines.value && (
            <Button shortcut="c" run={() => copy(dnsName(name))}>
              Copy DNS name
            </Button>
          )}
        </Head>
      )}
      {!at && (
        <>
          <Gone what={`The last instance of ${name} was removed`} ms={goneMs} />
          <Problems of={own} inFull />
        </>
      )}
      {isShown && (
        <section class="strips" aria-label={`Availability of ${name}`}>
          <ServiceHistory name={name} />
        </section>
      )}
      {at && isShown ? <Past service={name} at={at} /> : service && <Instances of={service} />}
      {isShown && mayNameInstance.value && <InstanceHistory service={name} />}
      {isShown && !at && <ServiceRoutes name={name} />}
    </Split>
  );
}

/** A service or node that is not in the catalog. */
export function Unknown({ view, name }: { view: "services" | "nodes"; name: string }) {
  const last = journal.value.history.changes.findLast((change) => change.view === view && change.name === name);
  return (
    <>
      <Head title={name}>{view === "services" && <AddUrlButton service={name} />}</Head>
      {!catalog.value.isLoaded ? (
        <Missing of={catalog.value} what={name} rule={CATALOG_RULES} />
      ) : !seesCatalog() || may("read", view === "nodes" ? "node" : "service", name) === false ? (
        <Denied what={name} rule={CATALOG_RULES} />
      ) : (
        <Empty>
          {name} is not registered in {datacenter.value}.{" "}
          {last && `${last.title} ${last.text} at ${clockTime(last.atMs)}.`}
        </Empty>
      )}
    </>
  );
}

function ServiceFacts({ service }: { service: CatalogGroup }) {
  const { name, instances } = service;
  const meta = new Map<string, Set<string>>();
  for (const instance of instances)
    for (const [key, value] of metaOf(instance)) entry(meta, key, () => new Set()).add(value);
  const tags = tagsOf(service)
    .filter((tag) => /^[\w.-]+$/.test(tag))
    .slice(0, 6);
  const names = [
    ["A record", name],
    ["SRV record", `_${name}._tcp`],
    ...tags.map((tag) => ["By tag", `${tag}.${name}`] as const),
  ] as const;
  return (
    <>
      {hasMachines.value && (
        <Facts title="DNS names" facts={names.map(([kind, label]) => [kind, <Copy text={dnsName(label)} />])} />
      )}
      <Facts
        title="Metadata"
        facts={[...meta].map(([key, values]) => [
          key,
          <Secret name={key} text={[...values].join("\n")}>
            {someOf([...values].sort(byName))}
          </Secret>,
        ])}
      />
    </>
  );
}

const KEYS_MAX = 10;

function ServiceKeys({ name }: { name: string }) {
  const names = useNames("");
  const keys = useMemo(() => [...names.rows.keys()].filter((key) => mentions(key, name)).sort(), [names]);
  if (keys.length === 0) return null;
  return (
    <>
      <Bar title="Keys" />
      <ul class="links">
        {keys.slice(0, KEYS_MAX).map((key) => (
          <li>
            <a href={href("kv", key)}>{key}</a>
          </li>
        ))}
        {keys.length > KEYS_MAX && (
          <li>
            <a href={href("kv", "", { q: name })}>and {keys.length - KEYS_MAX} more</a>
          </li>
        )}
      </ul>
    </>
  );
}
