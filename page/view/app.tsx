// The frame around every view: the top bar, warnings about the connection, notices and dialogs.
import { computed } from "@preact/signals";
import { useEffect, useErrorBoundary, useLayoutEffect, useState } from "preact/hooks";
import { errorMeans } from "../../src/types/error-phrases.ts";
import { agent, connect, isRefusal, statusOf } from "../data/agent.ts";
import { lostSince, noLeaderSince, now } from "../data/connection.ts";
import { RETRY_MS } from "../data/feed.ts";
import { dismiss, notices, progress, undo, undoing } from "../data/notices.ts";
import { hasDraft, href, place, replace } from "../data/place.ts";
import { isOnline } from "../data/reads.ts";
import { catalog, openProblems } from "../data/store.ts";
import { clockTime, count, someOf } from "../model/words.ts";
import { dialog } from "./dialog.tsx";
import { Header } from "./header.tsx";
import { Locks } from "./locks.tsx";
import { Nodes, NodeView } from "./nodes.tsx";
import { Now } from "./now.tsx";
import { onDemand } from "./on-demand.tsx";
import { Button, Head } from "./parts.tsx";
import { Service, Services } from "./services.tsx";
import { Missing } from "./sign-in.tsx";

const Intentions = onDemand("Intentions");
const Keys = onDemand("Keys");
const Alerts = onDemand("Alerts");
const Cluster = onDemand("Cluster");
const Config = onDemand("Config");
const Access = onDemand("Access");

const DIM_MS = 30_000;
const ANNOUNCE_MS = 10_000;
const NOTICES_MAX = 3;

const isOld = computed(() => lostSince.value !== null && now.value - lostSince.value > DIM_MS);
/** Changes when another item is opened, but not when only the query does. */
const viewKey = computed(() => `${place.value.view}/${place.value.name}`);

/** ACLs filter the catalog, so only a token that is not accepted at all gets this. No view works then, but a draft stays. */
const tokenError = computed(() => {
  const { error } = catalog.value;
  return statusOf(error) === 403 && errorMeans(error, "token-unknown", "secret-wrong", "secret-unset") && error;
});

export const App = () => (
  <>
    <Header />
    <main id="main" tabIndex={-1}>
      <Outage />
      <div class={isOld.value ? "old" : ""}>
        {!agent.value ? (
          <Connecting />
        ) : tokenError.value && !hasDraft.value ? (
          <Closed error={tokenError.value} />
        ) : (
          <View key={viewKey.value} />
        )}
      </div>
      <Notices />
      <Announcer />
    </main>
    <OpenDialog />
  </>
);

const OpenDialog = () => <>{dialog.value}</>;

function View() {
  const { view, name } = place.peek();
  const [error] = useErrorBoundary((cause) => console.error(cause));
  if (error)
    return (
      <div class="pane">
        <Head title="This view failed" text={`Reload the page, and report this as a bug: ${error}`} />
      </div>
    );
  switch (view) {
    case "now":
      return <Now />;
    case "alerts":
      return <Alerts />;
    case "services":
      return name ? <Service name={name} /> : <Services />;
    case "intentions":
      return <Intentions />;
    case "nodes":
      return name ? <NodeView name={name} /> : <Nodes />;
    case "kv":
      return <Keys name={name} />;
    case "locks":
      return <Locks name={name} />;
    case "config":
      return <Config name={name} />;
    case "cluster":
      return <Cluster name={name} />;
    case "acls":
      return <Access name={name} />;
    default:
      return (
        <div class="pane">
          <Head title="No such view" text={`The web UI has no view named “${view}”. Choose one above.`} />
        </div>
      );
  }
}

function Connecting() {
  const [error, setError] = useState<unknown>();
  const attempt = async (): Promise<void> => {
    try {
      await connect();
      if (place.value.datacenter === "") replace(href("now"));
    } catch (failure) {
      setError(failure);
      if (!isRefusal(failure)) setTimeout(attempt, RETRY_MS);
    }
  };
  useLayoutEffect(() => void attempt(), []);
  return <Closed error={error} />;
}

const Closed = ({ error }: { error: unknown }) => (
  <div class="pane">
    {error !== undefined && <Head title={statusOf(error) === 403 ? "Sign in" : "No connection"} />}
    <Missing of={{ error }} what="this datacenter" />
  </div>
);

function Outage() {
  const since = noLeaderSince.value ?? lostSince.value;
  if (since === null) return null;
  return (
    <p class="outage" role="alert">
      No {noLeaderSince.value === null ? "connection" : "leader"} since {clockTime(since)}. What you see may be out of
      date, and you cannot make changes. The web UI will reconnect by itself.
    </p>
  );
}

const Notices = () => (
  <div class="notices" role="status">
    {notices.value.slice(-NOTICES_MAX).map((notice) => (
      <div key={notice} class={notice.isError ? "critical" : ""}>
        <span>{notice.text}</span>
        {undoing.value === notice ? (
          <span class="dim">{progress.value || "Undoing…"}</span>
        ) : (
          notice.undo && isOnline.value && <Button run={() => undo(notice)}>Undo</Button>
        )}
        <button type="button" class="chip" aria-label="Dismiss" onClick={() => dismiss(notice)}>
          ×
        </button>
      </div>
    ))}
  </div>
);

/** Tells a screen reader about new problems. */
function Announcer() {
  const [text, setText] = useState("");
  useEffect(() => {
    let known = new Set(openProblems.value.map(({ key }) => key));
    const timer = setInterval(() => {
      const fresh = openProblems.value.filter(({ key }) => !known.has(key));
      known = new Set(openProblems.value.map(({ key }) => key));
      setText(
        fresh.length === 0 ? "" : `${count(fresh.length, "new problem")}: ${someOf(fresh.map(({ name }) => name))}`,
      );
    }, ANNOUNCE_MS);
    return () => clearInterval(timer);
  }, [catalog.value.isLoaded]);
  return (
    <p class="vh" aria-live="polite">
      {text}
    </p>
  );
}
