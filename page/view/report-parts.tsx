// Pieces of the views that report on the datacenter itself: Alerts, Backups, Invitations, Doctor and Usage.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { agent } from "../data/agent.ts";
import { href } from "../data/place.ts";
import { type PageReading, useRead } from "../data/reads.ts";
import { Icon } from "./marks.tsx";
import { Age, Bar, Button, Copy, Head } from "./parts.tsx";

const TABS = { "": "Servers", backups: "Backups", invitations: "Invitations", doctor: "Doctor" };

/** The top of each part of Cluster. The tabs come before the text, so that they stay in place. */
export const ClusterHead = (props: { tab: string; text?: ComponentChildren; children?: ComponentChildren }) => (
  <>
    <Head title="Cluster" />
    <Bar>
      {Object.entries(
        agent.value?.Sleeps ? { ...TABS, "": "Overview", invitations: "Add a machine", usage: "Usage" } : TABS,
      ).map(([name, title]) => (
        <a class="chip" href={href("cluster", name)} aria-current={name === props.tab}>
          {title}
        </a>
      ))}
    </Bar>
    <div class="head about">
      <p class="dim">{props.text}</p>
      <div class="actions">{props.children}</div>
    </div>
  </>
);

/** Like `useRead`. On a Worker reads do not repeat, so `refresh` shows the age of the last one, and a button. */
export function useReport<T>(
  name: string,
  read: () => Promise<T>,
  everyMs: number,
  isAlwaysOffered = false,
): PageReading<T> & { refresh: ComponentChildren } {
  const [round, setRound] = useState(0);
  const reading = useRead(name, async () => ({ value: await read(), atMs: Date.now(), round }), round, everyMs);
  const last = reading.value;
  const refresh = last && (isAlwaysOffered || agent.value?.Sleeps) && (
    <>
      {last.round === round ? (
        <Age ms={last.atMs} before="Checked " after=" ago" />
      ) : (
        <span class="dim">Checking…</span>
      )}
      <Button run={() => setRound(round + 1)}>Check again</Button>
    </>
  );
  return { ...reading, value: last?.value, refresh };
}

/** Commands to copy. Long ones wrap, so that the reader sees all that will run. */
export const Commands = ({ of }: { of: readonly string[] }) => (
  <div class="commands">
    {of.map((command) => (
      <Copy text={command} />
    ))}
  </div>
);

/** A row of a `.problems` list. */
export const Card = (props: {
  id: string;
  status: "critical" | "warning" | "passing" | null;
  title: ComponentChildren;
  /** What stands at the right of the title. */
  end?: ComponentChildren;
  state?: string;
  children?: ComponentChildren;
}) => (
  <article class={`problem card is-${props.status} ${props.state ?? ""}`} data-row={props.id}>
    {props.status ? <Icon name={props.status} /> : <span />}
    <p class="title">{props.title}</p>
    {props.end || <span />}
    <div>{props.children}</div>
  </article>
);
