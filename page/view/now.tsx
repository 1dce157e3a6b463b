// The first view: what is wrong, since when, and what changed.
import { computed } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { now } from "../data/connection.ts";
import { areRoutesChecked, routeProblems } from "../data/route-health.ts";
import { shortcuts } from "../data/settings.ts";
import { catalog, hasJournal, journal, openProblems, problems } from "../data/store.ts";
import { headlineOf, MAY_BE_HIDDEN } from "../../src/causes/overview.ts";
import { trafficSummary, withoutTraffic } from "../../src/causes/problems.ts";
import { count } from "../model/words.ts";
import { AlertNote } from "./alert-note.tsx";
import { Changes } from "./changes.tsx";
import { Head, Split } from "./parts.tsx";
import { Problems } from "./problems.tsx";
import { IgnoredRoutes, UncheckedRoutes } from "./route-notes.tsx";
import { ServerSummary } from "./server-summary.tsx";
import { ServiceTable } from "./services.tsx";
import { seesCatalog } from "./sign-in.tsx";

export function Now() {
  const state = catalog.value;
  const open = openProblems.value.length;
  const isBlind = state.nodes.size === 0;
  const isWaiting = !state.isLoaded || (open === 0 && areRoutesChecked.value === undefined);
  const isSure = areRoutesChecked.value && !routeProblems.value.some(({ State }) => State === "unchecked");
  const hasNew = problems.value.some(({ status }) => status === "new");
  const title =
    isWaiting || isBlind ? "Now" : headlineOf(open, !!isSure && !hasNew && seesCatalog(), withoutTraffic(state).length);
  return (
    <Split side={hasJournal.value && <Changes />}>
      <Head
        title={title}
        text={
          <>
            {trafficSummary(state)} {!isBlind && !seesCatalog() && MAY_BE_HIDDEN} <ServerSummary />
            {state.isLoaded && <UncheckedRoutes />}
          </>
        }
      >
        <Spark />
      </Head>
      <AlertNote />
      <IgnoredRoutes />
      <Problems of={problems.value} />
      <ServiceTable title="Services" />
      {shortcuts.value !== "off" && (
        <p class="hints dim wide">
          <kbd>j</kbd> <kbd>k</kbd> next and previous row · <kbd>Enter</kbd> open · <kbd>c</kbd> copy · <kbd>?</kbd> all
          shortcuts
        </p>
      )}
    </Split>
  );
}

const tenSeconds = computed(() => Math.floor(now.value / 10_000));

function Spark() {
  const counts = useMemo(
    () => journal.peek().history.outByMinute(catalog.peek(), Date.now()),
    [tenSeconds.value, hasJournal.value, catalog.value.isLoaded],
  );
  const most = Math.max(...counts);
  if (counts.length < 2 || most === 0) return null;

  const steps = counts.map((out) => `V${30 - (out / most) * 28}h${240 / counts.length}`).join("");
  const span = counts.length === 60 ? "last hour" : `last ${counts.length} min`;
  return (
    <div class="spark wide">
      <svg
        width="240"
        height="32"
        role="img"
        aria-label={`Up to ${count(most, "instance")} got no traffic in the ${span}`}
      >
        <path class="axis" d="M0 30.5h240" />
        <path class="area" d={`M0 30${steps}V30`} />
        <path d={`M0 30${steps}`} />
      </svg>
      Instances without traffic, {span}
    </div>
  );
}
