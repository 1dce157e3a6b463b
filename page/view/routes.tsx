// Where a service's requests go, and which sidecars and gRPC clients have accepted that.
import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ChainTarget, DiscoveryChain } from "../../src/types/discovery-chain.ts";
import type { XdsServiceStatus } from "../../src/types/xds.ts";
import { messageOf } from "../data/agent.ts";
import { datacenter, href } from "../data/place.ts";
import { may } from "../data/rights.ts";
import { useChain, useHealth, useStatus } from "../data/routes.ts";
import { token } from "../data/settings.ts";
import { catalog, hasMachines, lastChangeMs } from "../data/store.ts";
import { type RoutedClient, proxiesOf, routesOf } from "../model/routes.ts";
import { count, numbers, someOf } from "../model/words.ts";
import { HeldList } from "./held-list.tsx";
import { Icon } from "./marks.tsx";
import { Bar, Button, NodeLink } from "./parts.tsx";
import { Missing, readRule, seesCatalog } from "./sign-in.tsx";
import { WeightsButton } from "./weights.tsx";

/** Each list starts with this many rows. */
const PAGE = 10;

/** The section of a service's view. It is empty for a service without rules and clients. */
export function ServiceRoutes({ name }: { name: string }) {
  const section = useRef<HTMLDivElement>(null);
  const isInView = useSignal(false);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => (isInView.value = entries.at(-1)!.isIntersecting));
    observer.observe(section.current!);
    return () => observer.disconnect();
  }, []);
  const reading = useChain(isInView, name);
  return (
    <div ref={section} class="routes">
      {(reading.isLoaded || reading.error !== undefined) && <Sections {...reading} name={name} isInView={isInView} />}
    </div>
  );
}

type InView = { isInView: Signal<boolean> };

function Sections(props: InView & { name: string; value?: DiscoveryChain | null; error?: unknown }) {
  const { name, value: chain, error, isInView } = props;
  const { status, isCurrent, ...failure } = useStatus(isInView, name, chain);
  const hasClients = useRef(false);
  // Once there have been clients, their absence is news.
  hasClients.current ||=
    catalog.value.services.has(`${name}-sidecar-proxy`) || !!status?.Agents.some(({ Clients }) => Clients.length);
  // Entries can be written while connect is off. Only the journal tells of them then.
  const hasRules =
    chain === null
      ? ["router", "splitter", "resolver"].some((kind) => lastChangeMs("config", `service-${kind}/${name}`))
      : !chain?.Default;
  const hasSplitter = Object.values(chain?.Nodes ?? {}).some(
    (node) => node.Type === "splitter" && node.Name === `${name}.default.default`,
  );
  if (!hasRules && !hasClients.current) return null;
  return (
    <>
      <section aria-label="Routes">
        <Bar title="Routes">
          {hasSplitter && <WeightsButton service={name} />}
          {chain && !chain.Default && (
            <a class="link" href={href("config", "", { q: name })}>
              Open the entries
            </a>
          )}
        </Bar>
        {chain && !error ? (
          <Routes of={chain} isInView={isInView} />
        ) : chain === null ? (
          <p class="dim">{"To see routes, set connect { enabled = true } on the servers."}</p>
        ) : (
          <Missing of={props} what={`the routes of ${name}`} rule={readRule("service", name)} />
        )}
      </section>
      {hasMachines.value && (chain !== undefined || status) && (
        <section aria-label="Sidecars and gRPC clients">
          <Bar title="Sidecars and gRPC clients" />
          {status ? (
            <Proxies of={status} isCurrent={isCurrent} />
          ) : status === null ? (
            <p class="dim">Consul does not report which of them have these routes.</p>
          ) : (
            <Missing of={failure} what="their status" />
          )}
        </section>
      )}
    </>
  );
}

/** Limits the rows of lists. `more` is the button that raises the limit, if a list has more rows. */
function useLimit() {
  const [most, setMost] = useState(PAGE);
  const more = (total: number, what: string) =>
    total > most && (
      <p class="foot">
        <Button run={() => setMost(most + 5 * PAGE)}>
          Show more of {numbers(total)} {what}
        </Button>
      </p>
    );
  return { most, more };
}

function Routes({ of, isInView }: InView & { of: DiscoveryChain }) {
  const routes = routesOf(of);
  const { most, more } = useLimit();
  return (
    <>
      <div class="problems">
        {routes.slice(0, most).map(({ requests, conditions, shares, note }, at) => (
          <article class="problem card">
            <span class="dim">{routes.length > 1 && `${at + 1}.`}</span>
            <div>
              <h3>{requests}</h3>
              <p>{conditions}</p>
              {shares.slice(0, most).map(({ percent, targets, note: own }) => (
                <div class="share">
                  <b>{percent}%</b>
                  <div>
                    <Target of={targets} at={0} hasTurn={percent > 0} isInView={isInView} />
                    <p class="caption dim">{own}</p>
                  </div>
                </div>
              ))}
              {more(shares.length, "splits")}
              <p class="dim">{note}</p>
            </div>
          </article>
        ))}
      </div>
      {more(routes.length, "routes")}
    </>
  );
}

/** One target, then its failover. `hasTurn` is true if all targets before it are known to have no healthy instance. */
function Target({ of, at, hasTurn, isInView }: InView & { of: readonly ChainTarget[]; at: number; hasTurn: boolean }) {
  const { Service, ServiceSubset, Datacenter, Peer, Subset } = of[at]!;
  const { value, error } = useHealth(isInView, of[at]!);
  // An agent does not tell a visitor without a token that it has hidden something.
  const isPartial = value?.filteredByAcls || may("read", "service", Service) === false || (!token && !seesCatalog());
  const healthy = error ? undefined : value?.healthy;
  const isEmpty = healthy === 0 && !isPartial;
  const rest = of.length - at - 1;
  return (
    <>
      <p class="target">
        <span>
          {at > 0 && <span class="dim">Failover to </span>}
          {Peer ? (
            `${Service} of the peer ${Peer}`
          ) : (
            <a class="link" href={href("services", Service, {}, Datacenter)}>
              {Service}
              {Datacenter !== datacenter.value && ` in ${Datacenter}`}
            </a>
          )}
          {ServiceSubset && `, subset ${ServiceSubset} `}
          <code class="dim">{Subset?.Filter}</code>
        </span>
        {isEmpty ? (
          <b class={hasTurn ? "critical" : "warning"}>
            <Icon name={hasTurn ? "critical" : "warning"} />
            No healthy instance{hasTurn && !rest && ", and no failover takes over"}
          </b>
        ) : (
          <span class="dim">
            {healthy
              ? count(healthy, "healthy instance") + (isPartial ? " that your token can read" : "")
              : error
                ? `Cannot count its instances. ${messageOf(error)}`
                : value
                  ? "Your token cannot read its instances"
                  : value === null
                    ? "Not counted"
                    : "Counting…"}
            {at > 0 && hasTurn && !!healthy && (
              <>
                , <b class="warning">taking over now</b>
              </>
            )}
          </span>
        )}
      </p>
      {rest > 0 &&
        (at < PAGE ? (
          <Target of={of} at={at + 1} hasTurn={hasTurn && isEmpty} isInView={isInView} />
        ) : (
          <p class="dim">and {count(rest, "more failover target")}</p>
        ))}
    </>
  );
}

function Proxies({ of, isCurrent }: { of: XdsServiceStatus; isCurrent: boolean }) {
  const { clients, omitted, problems, gaps } = proxiesOf(of);
  const { most, more } = useLimit();
  const shown = clients.slice(0, most);
  const isPartial = !seesCatalog();
  return (
    <>
      {gaps && <p class="note">{gaps}</p>}
      {problems.slice(0, most).map(({ Effect, Message, names }) => (
        <p class={Effect === "denied" ? "note bad" : "note"}>
          <b>
            {Effect === "denied" ? "Traffic is denied" : "Warning"} for {someOf(names)}:
          </b>{" "}
          {Message}
        </p>
      ))}
      {more(problems.length, "problems")}
      <HeldList rows={shown} keyOf={({ Node, ID }) => `${ID} ${Node}`}>
        {(client) => <Proxy of={client} isCurrent={isCurrent} />}
      </HeldList>
      {more(clients.length, "clients")}
      <p class="foot">
        {clients.length === 0 && !gaps && !isPartial && "None is connected. "}
        {omitted > 0 && `The agents left out ${count(omitted, "more client")}. `}
        {isPartial && "Your token cannot read everything, so some may be missing here. "}
        {shown.some(({ Node }) => may("read", "agent", Node) === false) &&
          "To see reasons and problems, your token needs agent:read. "}
        Edge clients are not listed, because they do not report.
      </p>
    </>
  );
}

const STATES = {
  accepted: ["passing", "Accepted"],
  pending: ["warning", "Waiting for"],
  rejected: ["critical", "Rejected"],
} as const;

function Proxy({ of, isCurrent }: { of: RoutedClient; isCurrent: boolean }) {
  const [status, verb] = STATES[of.State];
  return (
    <>
      <p class="dim">
        <span class="name">{of.Name}</span> {of.Service ? `sidecar of ${of.Service}` : of.UserAgent} on{" "}
        <NodeLink name={of.Node} />
      </p>
      {isCurrent ? (
        <span class={status}>
          <Icon name={status} />
          {verb} {of.FollowsChain ? "the routes" : "its own configuration"}
        </span>
      ) : (
        <span class="dim">Checking…</span>
      )}
      {of.Errors.length > 0 && <pre class="output caption">{of.Errors.join("\n")}</pre>}
    </>
  );
}
