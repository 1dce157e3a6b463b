// The list of nodes, and one node.
import { useMemo } from "preact/hooks";
import { agent, dnsName, get, isObject, put } from "../data/agent.ts";
import { useFeed } from "../data/live.ts";
import { copy, notify } from "../data/notices.ts";
import { datacenter, href, parameter } from "../data/place.ts";
import { canWrite } from "../data/rights.ts";
import { catalog, nodes, problems, sessionFeed } from "../data/store.ts";
import type { NodeWithInstances } from "../../src/causes/catalog.ts";
import { URL_NODE } from "../../src/types/url-node.ts";
import { isSecret } from "../../src/util/secrets.ts";
import { nodeFilter } from "../model/search.ts";
import { count } from "../model/words.ts";
import { Changes } from "./changes.tsx";
import { ask } from "./dialog.tsx";
import { Checks, Instances } from "./instances.tsx";
import { Sessions } from "./locks.tsx";
import { Maintenance } from "./maintenance.tsx";
import { Icon, Legend, Marks, Passing } from "./marks.tsx";
import { Bar, Button, Chip, Copy, Facts, Filter, Gone, Head, Secret, Shown, Split, useLastKnown } from "./parts.tsx";
import { Unknown } from "./services.tsx";
import { Denied, Missing, readRule, seesCatalog, seesServices } from "./sign-in.tsx";
import { Table } from "./table.tsx";

const SERVICES_HIDDEN = "Some services may be hidden, because your token cannot read all of them.";

/** Two nodes are no machines, so their addresses mean nothing. Empty for any other. */
const roleOf = (name: string): string =>
  isObject(name) ? "This Worker" : name === URL_NODE ? "The URLs that the servers check" : "";

export function Nodes() {
  const all = nodes.value;
  const query = parameter("q");
  const rows = useMemo(() => all.filter(nodeFilter(query)), [all, query]);
  const failing = all.filter(({ status }) => status !== "passing").length;
  const rule = readRule("node_prefix");
  return (
    <div class="pane">
      <Head
        title="Nodes"
        text={
          all.length > 0 &&
          `${all.length - failing} of ${count(all.length, "node")} passing${seesServices() ? "" : `. ${SERVICES_HIDDEN}`}`
        }
      />
      {!catalog.value.isLoaded ? (
        <Missing of={catalog.value} what="nodes" rule={rule} />
      ) : all.length === 0 && !seesCatalog() ? (
        <Denied what="nodes" rule={rule} />
      ) : (
        <>
          <Bar>
            <Shown amount={rows.length} of={all.length} />
            <Chip term="status:not-passing" amount={failing}>
              Not passing
            </Chip>
            <Filter what="nodes" hint="name or meta.KEY:VALUE" />
          </Bar>
          {rows.length > 0 && <Legend />}
          <Table
            isPure
            label="Nodes"
            rows={rows}
            keyOf={({ name }) => name}
            age={{ title: "Changed", kind: "nodes" }}
            columns={[
              {
                title: "Node",
                cell: ({ name, status }) => (
                  <>
                    <Icon name={status} />
                    <a class="name" href={href("nodes", name)}>
                      {name}
                    </a>
                  </>
                ),
              },
              { title: "Instances", class: "l clip", cell: (row) => <Marks of={row} /> },
              { title: "Passing", class: "s end", cell: (row) => <Passing of={row} /> },
              {
                title: "Address",
                class: "wide",
                cell: ({ name, address }) =>
                  roleOf(name) ? <span class="dim">{roleOf(name)}</span> : <Copy text={address} />,
              },
              {
                title: "Metadata",
                class: "wide tags",
                cell: (row) =>
                  metaOf(row)
                    .filter(([key, value]) => !isSecret(key, value))
                    .map((pair) => pair.join("="))
                    .join("\u2002"),
              },
            ]}
          />
        </>
      )}
    </div>
  );
}

const metaOf = ({ name, meta }: NodeWithInstances): [string, string][] =>
  Object.entries(meta ?? {}).filter(([key, value]) => value !== "" && !(isObject(name) && key.startsWith("consul-")));

export function NodeView({ name }: { name: string }) {
  const { known: node, goneMs } = useLastKnown(catalog.value.nodes.get(name.toLowerCase()), () => [["node", name]]);
  const sessions = [...useFeed(sessionFeed).rows.values()].filter((session) => session.Node === node?.name);
  const changes = <Changes about={(change) => change.node === name} />;
  if (node === undefined)
    return (
      <Split side={changes}>
        <Unknown view="nodes" name={name} />
      </Split>
    );
  const serf = node.checks.find(({ CheckID }) => CheckID === "serfHealth");
  const problem = problems.value.find(({ view, name }) => view === "nodes" && name === node.name);
  const passing = `${node.counts.passing} of ${count(node.instances.length, "instance")} ${node.instances.length === 1 ? "is" : "are"} passing.`;
  const isMachine = roleOf(node.name) === "";
  const sentences = [
    isObject(node.name) && "This is the Worker itself.",
    node.name === URL_NODE && "This is no machine. It holds the URLs that the servers check.",
    problem && `${problem.name} ${problem.summary}.`,
    (node.instances.length > 0 || (isMachine && seesServices())) && passing,
    !seesServices() && SERVICES_HIDDEN,
  ];
  const side = (
    <>
      {isMachine && (
        <Facts
          title="Addresses"
          facts={[
            ["IP address", <Copy text={node.address} />],
            ["DNS name", <Copy text={dnsName(name, "node")} />],
          ]}
        />
      )}
      <Facts
        title="Metadata"
        facts={metaOf(node).map(([key, value]) => [
          key,
          <Secret name={key} text={value}>
            {value}
          </Secret>,
        ])}
      />
      {changes}
    </>
  );
  return (
    <Split side={side}>
      <Head
        title={
          <>
            {!goneMs && <Icon name={node.status} />}
            {node.name}
          </>
        }
        text={goneMs ? "Not registered" : sentences.filter(Boolean).join(" ")}
      >
        {isMachine && (
          <Button shortcut="c" run={() => copy(node.address)}>
            Copy address
          </Button>
        )}
        <Maintenance of={node} />
        {/* A live agent would register itself again at once. */}
        {!isObject(node.name) && goneMs === undefined && serf?.Status !== "passing" && canWrite("node", name) && (
          <Button run={() => askToRemove(node, sessions.filter((each) => !each.OutlivesNode).length)}>
            Remove node…
          </Button>
        )}
      </Head>
      <Gone what={`${name} was removed`} ms={goneMs} />
      {(isMachine || node.checks.length > 0) && <Checks of={node.checks} />}
      <Instances of={node} onNode />
      {sessions.length > 0 && (
        <>
          <Bar title="Sessions" />
          <Sessions rows={sessions} />
        </>
      )}
    </Split>
  );
}

function askToRemove({ name, instances, checks }: NodeWithInstances, sessions: number): void {
  const isUrls = name === URL_NODE;
  const sentences = [
    isUrls && "This deletes every URL that the servers check, of all services.",
    !seesServices() && "This also removes any instances that your token cannot read.",
    sessions > 0 && `This also ends ${count(sessions, "session")}.`,
    "You cannot undo this.",
    !isUrls && "If the node's agent comes back, it registers again.",
  ];
  ask({
    title: `Remove ${name} and its ${count(instances.length, isUrls ? "URL" : "instance")}`,
    text: sentences.filter(Boolean).join(" "),
    verb: `Remove ${name}`,
    async run() {
      // The leader would register a failed member again, so it must leave the pool first.
      if (checks.some(({ CheckID }) => CheckID === "serfHealth")) {
        if (datacenter.value !== agent.value?.Datacenter)
          throw new Error(`Open the web UI of an agent in ${datacenter.value} to remove one of its members.`);
        const members = await get<{ Name: string }[]>("agent/members");
        if (members.some(({ Name }) => Name === name))
          await put(`agent/force-leave/${encodeURIComponent(name)}`, { prune: true });
      }
      await put("catalog/deregister", {}, { Node: name, Datacenter: datacenter.value });
      notify(`Removed ${name}`);
    },
  });
}
