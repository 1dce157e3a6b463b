// The last day and week of a service or an instance, and the service at an earlier moment.
import { computed, signal } from "@preact/signals";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { InstanceOnNode } from "../../src/causes/catalog.ts";
import type {
  Availability,
  AvailabilitySlice,
  AvailabilityState,
  AvailabilityStrip,
} from "../../src/types/availability.ts";
import { agent, api, get, inTime, messageOf, statusOf } from "../data/agent.ts";
import { now } from "../data/connection.ts";
import { go, href, parameter, setParameter } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { catalog, journal } from "../data/store.ts";
import {
  catalogOf,
  type HealthRow,
  nextFailure,
  percent,
  sliceAt,
  STATE_LOOKS,
  statesIn,
  timeSpent,
  timesText,
} from "../model/availability.ts";
import { clockTime, count, exactTime } from "../model/words.ts";
import { Checks, Instances, queryOf } from "./instances.tsx";
import { Bar, Button, Empty } from "./parts.tsx";
import { Missing, readRule } from "./sign-in.tsx";

const REFRESH_MS = 300_000;
/** Each read searches the journal, so a check that flaps starts at most one in this time. */
const SAMPLE_MS = 10_000;
/** After a slow read, the page waits this many times as long. */
const REST_FACTOR = 30;
const sample = computed(() => Math.floor(now.value / SAMPLE_MS));
const FAILING_MAX = 10;

type InstanceName = Pick<InstanceOnNode, "node" | "id">;

const NO_HISTORY = "This agent keeps no history of availability.";

/** A text says why there is no history. Asking again soon would not help. */
async function readAvailability(service: string, instance?: InstanceName): Promise<Availability | string> {
  if (agent.value?.isConsul) return "Consul keeps no history.";
  const query = { node: instance?.node, id: instance?.id };
  return get<Availability | string>(`history/availability/${encodeURIComponent(service)}`, query, NO_HISTORY).catch(
    (error) => {
      if (statusOf(error) === 501) return `${messageOf(error)}.`;
      throw error;
    },
  );
}

export function ServiceHistory({ name }: { name: string }) {
  const counts = catalog.value.services.get(name)?.counts;
  return <Strips service={name} health={JSON.stringify(counts)} />;
}

/** The instances of the moment that is shown. Some may be gone by now. */
const pastInstances = signal<readonly InstanceOnNode[]>([]);

/** The strips of the instance that the filter names. They stay while it does, even at a moment without the instance. */
export function InstanceHistory({ service }: { service: string }) {
  const query = parameter("q");
  const isNamed = (each: InstanceName): boolean => queryOf(each) === query;
  const last = useRef<InstanceName>(undefined);
  const live = catalog.value.services.get(service)?.instances.find(isNamed);
  const departed = journal.value.history.changes
    .filter(({ row, name }) => row.Kind === "service" && name === service)
    .map(({ node = "", title }) => ({ node, id: title }));
  const instance = live ?? [...pastInstances.value, ...departed, ...(last.current ? [last.current] : [])].find(isNamed);
  last.current = instance;
  return instance === undefined ? null : (
    <section class="strips" aria-label={`Availability of the instance ${instance.id}`}>
      <Bar title={`Availability of ${instance.id}`} />
      <Strips key={query} service={service} instance={instance} health={live?.status} />
    </section>
  );
}

/** `health` is any value that changes when the present health does. */
function Strips({ service, instance, health }: { service: string; instance?: InstanceName; health?: string }) {
  const last = useRef({ health, restsUntilMs: 0 }).current;
  const sampled = useMemo(
    () => (Date.now() < last.restsUntilMs ? last.health : (last.health = health)),
    [sample.value],
  );
  const read = (): Promise<Availability | string> => {
    const startMs = Date.now();
    last.restsUntilMs = Infinity;
    return readAvailability(service, instance).finally(
      () => (last.restsUntilMs = startMs + (Date.now() - startMs) * REST_FACTOR),
    );
  };
  const reading = useRead(service, read, sampled, REFRESH_MS);
  const [pointed, point] = useState("");
  const { value } = reading;
  const name = instance ? `the instance ${instance.id}` : service;
  if (value === undefined)
    return <Missing of={reading} what={`the history of ${name}`} rule={readRule("service", service)} />;
  if (typeof value === "string") return <p class="dim">There is no history of the last day and week. {value}</p>;
  const since = clockTime(Date.parse(value.KnownSince));
  const rule = value.Truncated
    ? `Too much has changed to read further back than ${since}.`
    : `Available means that ${instance ? "it" : "at least one instance"} gets traffic. Time in maintenance, without a registration or without a record does not count. Click a mark to see that moment.`;
  return (
    <>
      <Strip title="Last day" name={name} of={value.Day} end={value.Now} point={point} />
      <Strip title="Last week" name={name} of={value.Week} end={value.Now} point={point} />
      <p class="legend dim" aria-hidden="true">
        {statesIn(value.Week.Milliseconds).map((state) => (
          <span>
            <svg class="marks" width="7" height="12" viewBox="0 0 8 20" preserveAspectRatio="none">
              <path class={STATE_LOOKS[state][0]} d={markOf(state, 0)} />
            </svg>
            {STATE_LOOKS[state][2]}
          </span>
        ))}
      </p>
      <p class="caption dim">{pointed || rule}</p>
    </>
  );
}

/** A slice is 10 units wide. Unknown time is a dash at half height, where no known state has its base. */
function markOf(state: AvailabilityState, at: number): string {
  const height = STATE_LOOKS[state][1];
  return height === 0 ? `M${at * 10 + 2} 11v-1h4v1z` : `M${at * 10} 20v${-height}h8v${height}z`;
}

/** The first step into the past is a new entry for the Back button. The focus stays on the strip. */
function showMoment(slice: AvailabilitySlice | undefined): void {
  if (!slice?.WorstAt) return;
  if (parameter("at") === "") history.pushState(null, "", location.href);
  setParameter("at", slice.WorstAt);
}

interface StripProps {
  title: string;
  name: string;
  of: AvailabilityStrip;
  end: string;
  /** Gets the description of the slice under the pointer or the keyboard's cursor, or "". */
  point(text: string): void;
}

function Strip({ title, name, of: { Slices, Availability: share, Milliseconds }, end, point }: StripProps) {
  const [cursor, setCursor] = useState(-1);
  const last = Slices.length - 1;
  const shown = sliceAt(Slices, Date.parse(parameter("at")));
  const current = Math.min(last, cursor >= 0 ? cursor : shown >= 0 ? shown : last);
  const textOf = (at: number): string => {
    const [from, to] = [Slices[at]!.Start, Slices[at + 1]?.Start ?? end].map(Date.parse);
    return `${clockTime(from!)} to ${exactTime(to!).slice(11, 16)}: ${timesText(Slices[at]!.Milliseconds)}.`;
  };
  const moveTo = (at: number): void => {
    setCursor(at);
    point(at < 0 ? "" : `${textOf(at)} ${Slices[at]!.WorstAt ? "Click or press Enter to see that moment." : ""}`);
  };
  const under = ({ currentTarget, clientX }: MouseEvent): number => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    return Math.max(0, Math.min(last, Math.floor(((clientX - left) / width) * Slices.length)));
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const to = {
      ArrowLeft: current - 1,
      ArrowRight: current + 1,
      Home: 0,
      End: last,
      PageUp: nextFailure(Slices, current, -1),
      PageDown: nextFailure(Slices, current, 1),
    }[event.key];
    if (event.key === "Enter" || event.key === " ") showMoment(Slices[current]);
    else if (to === undefined || event.altKey || event.metaKey) return;
    else moveTo(Math.max(0, Math.min(last, to)));
    event.preventDefault();
  };
  const { Passing = 0, Degraded = 0, Down = 0 } = Milliseconds;
  const isPartial = statesIn({ ...Milliseconds, Passing: 0, Degraded: 0, Down: 0 }).length > 0;
  const pathOf = (state: AvailabilityState): string =>
    Slices.map((slice, at) => {
      const states = statesIn(slice.Milliseconds);
      // A slice with unknown time must not look as if it had passed throughout.
      return states[0] === state || (state === "Unknown" && states.includes(state)) ? markOf(state, at) : "";
    }).join("");
  return (
    <div class="strip">
      <span class="dim">{title}</span>
      <svg
        class="marks"
        viewBox={`-1 -3 ${Slices.length * 10} 26`}
        preserveAspectRatio="none"
        role="slider"
        tabindex={0}
        aria-label={`${title} of ${name}`}
        aria-valuemin={0}
        aria-valuemax={last}
        aria-valuenow={current}
        aria-valuetext={textOf(current)}
        onPointerMove={(event) => moveTo(under(event))}
        onPointerLeave={() => moveTo(-1)}
        onFocus={() => moveTo(current)}
        onBlur={() => moveTo(-1)}
        onClick={(event) => showMoment(Slices[under(event)])}
        onKeyDown={onKeyDown}
      >
        {statesIn(Milliseconds).map((state) => (
          <path key={state} class={STATE_LOOKS[state][0]} d={pathOf(state)} />
        ))}
        {[shown, cursor].map((at) => at >= 0 && <path class="cursor" d={`M${at * 10 - 1} -2h10v24h-10z`} />)}
      </svg>
      <p title={timesText(Milliseconds)}>
        {share === null ? (
          <span class="dim">No availability to show</span>
        ) : (
          <>
            <b class={Down ? "critical" : ""}>{percent(share)}</b>{" "}
            <span class="dim">available{isPartial && ` over ${timeSpent(Passing + Degraded + Down)}`}</span>
          </>
        )}
      </p>
    </div>
  );
}

/** The instances and checks of a service at the moment `at`. Nothing here writes. */
export function Past({ service, at }: { service: string; at: string }) {
  const read = () =>
    api.read<HealthRow[]>(`health/service/${encodeURIComponent(service)}`, { ...inTime(), at }).then(
      ({ value }) => catalogOf(value),
      (error) => {
        if (statusOf(error) === 501) return messageOf(error);
        throw error;
      },
    );
  const reading = useRead(at, read, null, 86_400_000);
  const past = typeof reading.value === "object" ? reading.value : undefined;
  const group = past && [...past.services.values()][0];
  useEffect(() => {
    pastInstances.value = group?.instances ?? [];
    return () => (pastInstances.value = []);
  }, [group]);
  const failing = useMemo(
    () =>
      [...(past?.nodes.values() ?? [])]
        .flatMap((node) => [node, ...node.instances])
        .flatMap(({ checks }) => checks.filter(({ Status }) => Status !== "passing"))
        .map((check) => ({ ...check, Name: `${check.ServiceID || check.Node}: ${check.Name}` })),
    [past],
  );
  const moment = /^\d{4}-/.test(at) && Date.parse(at) ? exactTime(Date.parse(at)) : at;
  const q = parameter("q");
  return (
    <>
      <div class="note past">
        <p role="status">
          <b>
            This is the past: {service} at <time>{moment}</time>.
          </b>{" "}
          {group &&
            `${group.counts.passing} of ${count(group.instances.length, "instance")} ${group.instances.length === 1 ? "was" : "were"} passing.`}
        </p>
        <Button kind="primary" run={() => go(href("services", service, q ? { q } : {}))}>
          Back to now
        </Button>
      </div>
      {typeof reading.value === "string" ? (
        <Empty>Cannot read that moment: {reading.value}.</Empty>
      ) : !past ? (
        <Missing of={reading} what="that moment" />
      ) : !group ? (
        <Empty>At that moment, {service} had no instance that you can read.</Empty>
      ) : (
        <>
          {failing.length > 0 && (
            <>
              <Bar title="Checks that were not passing">
                {failing.length > FAILING_MAX && (
                  <span class="dim">
                    {FAILING_MAX} of {failing.length}
                  </span>
                )}
              </Bar>
              <Checks of={failing.slice(0, FAILING_MAX)} isPast />
            </>
          )}
          <Instances of={group} past={past} />
        </>
      )}
    </>
  );
}
