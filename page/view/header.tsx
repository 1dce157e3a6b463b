// The top bar, and the settings behind it.
import { computed } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { agent, get } from "../data/agent.ts";
import { useDatacenters } from "../data/cluster.ts";
import { isAsleep, lostSince, noLeaderSince } from "../data/connection.ts";
import { keyCounts } from "../data/key-counts.ts";
import { datacenter, href, place, root } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { useTokenWrites, whyReadOnly } from "../data/rights.ts";
import { shortcuts, theme, THEMES, token } from "../data/settings.ts";
import { catalog, openProblems } from "../data/store.ts";
import { type AclRecord, titleOf } from "../model/acl-records.ts";
import { VIEW_TITLES } from "../model/address.ts";
import { byName, count } from "../model/words.ts";
import { closeDialog, dialog, Dialog } from "./dialog.tsx";
import { Find } from "./find.tsx";
import { Age, Button } from "./parts.tsx";
import { SignIn } from "./sign-in.tsx";

export function Header() {
  const self = agent.value;
  return (
    <header>
      <a
        class="skip"
        href="#main"
        onClick={(event) => {
          event.preventDefault();
          document.querySelector("main")?.focus();
        }}
      >
        Skip to content
      </a>
      <a class="brand" aria-label="Proconsul" href={self ? href("now") : root}>
        <svg width="18" height="18" aria-hidden="true">
          <path d="M3 16V4.5M7 16V4.5M11 16V4.5M15 16V4.5M1.5 2.5h15" />
        </svg>
        <span class="wide">Proconsul</span>
      </a>
      {self && (
        <>
          <DatacenterChoice />
          <Navigation />
          <button type="button" class="find" data-key="/" onClick={() => (dialog.value = <Find />)}>
            <span>Find a service, node, key, lock…</span>
            <kbd>/</kbd>
          </button>
          <Liveness />
          <Account />
        </>
      )}
    </header>
  );
}

function DatacenterChoice() {
  const names = [...new Set([datacenter.value, ...useDatacenters()])].sort(byName);
  const open = (name: string): void => location.assign(href(place.value.view, place.value.name, {}, name));
  return (
    <select aria-label="Datacenter" value={datacenter.value} onChange={(event) => open(event.currentTarget.value)}>
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

/** Intentions have no place of their own in the bar. */
const currentView = computed(() => (place.value.view === "intentions" ? "services" : place.value.view));

function Navigation() {
  const counts: Record<string, number | undefined> = {
    now: openProblems.value.length,
    services: catalog.value.services.size,
    nodes: catalog.value.nodes.size,
    kv: keyCounts.value?.Keys,
    locks: keyCounts.value?.Locks,
  };
  useEffect(() => {
    // On a phone the bar scrolls sideways.
    const link = document.querySelector<HTMLElement>("header [aria-current=page]");
    link?.parentElement?.scrollTo(link.offsetLeft - innerWidth / 2, 0);
  }, [currentView.value]);
  return (
    <nav aria-label="Views">
      {Object.entries(VIEW_TITLES)
        .filter(([view]) => view !== "acls" || agent.value?.ACLs)
        .map(([view, title]) => (
          <a href={href(view)} aria-current={view === currentView.value && "page"}>
            {title}{" "}
            {!!counts[view] && (
              <small
                class={view === "now" ? openProblems.value[0]?.status : "dim"}
                title={view === "now" ? count(counts[view], "problem") : undefined}
              >
                {counts[view]}
              </small>
            )}
          </a>
        ))}
    </nav>
  );
}

function Liveness() {
  if (noLeaderSince.value !== null) return <span class="live off">No leader</span>;
  if (lostSince.value !== null)
    return (
      <span class="live off">
        Disconnected
        <Age ms={lostSince.value} before=" for " />
      </span>
    );
  if (!catalog.value.isLoaded)
    return <span class="live idle">{catalog.value.error ? "Not updating" : "Connecting…"}</span>;
  return (
    <span
      class="live"
      title={
        agent.value?.Sleeps
          ? "The datacenter sleeps while nothing changes. The next change wakes it, and appears here."
          : "The web UI updates as things change."
      }
    >
      {isAsleep.value ? (
        <>
          Asleep<span class="wide"> until the next change</span>
        </>
      ) : (
        "Live"
      )}
    </span>
  );
}

function Account() {
  const hasAcls = agent.value?.ACLs;
  const own = useRead("token", async () => (hasAcls ? get<AclRecord>("acl/token/self") : null), hasAcls, 60_000).value;
  const name =
    own && !own.AccessorID?.endsWith("0000-000000000002") ? titleOf(own) : hasAcls && !token ? "Sign in" : "";
  const onlyReads = useTokenWrites()?.TokenWrites === false && name !== "Sign in";
  const isReadOnly = whyReadOnly.value !== "" || onlyReads;
  const isSignedIn = name !== "" && name !== "Sign in";
  return (
    <button
      type="button"
      class="button account"
      data-key="?"
      title={`${isSignedIn ? `You are signed in with the token “${name}”. ` : ""}Open the settings and shortcuts.`}
      onClick={() => (dialog.value = <Settings />)}
    >
      {/* It comes first, because a long name is cut off. */}
      {isSignedIn && (isReadOnly ? "Read-only: " : <span class="wide">Token: </span>)}
      {name || (isReadOnly ? "Read-only" : "Settings")}
    </button>
  );
}

const SHORTCUTS = {
  "/": "Find anything",
  f: "Filter the list",
  "j k": "Go to the next or previous row, as the arrow keys do",
  Enter: "Open the selected row",
  Esc: "Go up one level",
  c: "Copy the DNS name, address or value",
  e: "Edit the key or entry",
  m: "Start or end maintenance",
  g: "Go to a view: then press n for Now, s for Services, o for Nodes, k for Keys or l for Locks",
  "?": "Show this list",
};

const Settings = () => (
  <Dialog label="Settings">
    <h2>Settings</h2>
    {whyReadOnly.value && <p class="dim">The web UI is read-only, because {whyReadOnly.value}.</p>}
    {(agent.value?.ACLs || token) && <SignIn />}
    <div class="fields">
      <label>
        Theme{" "}
        <select value={theme.value} onChange={(event) => (theme.value = event.currentTarget.value)}>
          {Object.entries(THEMES).map(([value, title]) => (
            <option value={value}>{title}</option>
          ))}
        </select>
      </label>
      <label>
        <input
          type="checkbox"
          checked={shortcuts.value !== "off"}
          onChange={(event) => (shortcuts.value = event.currentTarget.checked ? "" : "off")}
        />{" "}
        Use keyboard shortcuts
      </label>
    </div>
    <dl class="wide">
      {Object.entries(SHORTCUTS).map(([keys, what]) => (
        <div>
          <dt>
            {keys.split(" ").map((key) => (
              <kbd>{key}</kbd>
            ))}
          </dt>
          <dd>{what}</dd>
        </div>
      ))}
    </dl>
    <div class="actions">
      <Button run={closeDialog}>Close</Button>
    </div>
  </Dialog>
);
