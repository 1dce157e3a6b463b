// Status icons and the marks for instances. Each status differs in shape and name, not only in colour.
import { type Counts, type CatalogGroup, type Status, STATUSES } from "../../src/causes/catalog.ts";
import { count } from "../model/words.ts";

const ICONS = {
  critical: "M7 .8 13.6 13H.4zM6.25 5v4h1.5V5zm0 5.2v1.4h1.5v-1.4z",
  warning: "M7 1.2 12.8 7 7 12.8 1.2 7zM7 4.4v3.4M7 8.9v1.2",
  maintenance: "M1.8 1.8h10.4v10.4H1.8zM5.4 4.6v4.8M8.6 4.6v4.8",
  new: "M7 1.8a5.2 5.2 0 1 0 .01 0M7 4.2V7l2 1.4",
  hit: "M7 2.2 12.3 12H1.7z",
  passing: "m3 7.4 2.7 2.8L11.2 4",
  lock: "M2.5 6.2h9v6.3h-9zM4.6 6V4.2a2.4 2.4 0 0 1 4.8 0V6",
  folder: "M1.5 3h4L7 4.5h5.5v7h-11z",
  key: "M3 1.5h5l3 3v8H3z",
};

export const iconPath = (name: keyof typeof ICONS): string => ICONS[name];

export const Icon = ({ name }: { name: keyof typeof ICONS }) => (
  <svg class={`icon ${name}`} viewBox="0 0 14 14" role="img" aria-label={name === "hit" ? "on a critical node" : name}>
    <path d={ICONS[name]} />
  </svg>
);

const HEIGHTS: Counts = { critical: 15, hit: 15, warning: 11, maintenance: 11, new: 7, passing: 7 };
const MARKS_MAX = 64;
const WIDTH = 192;

/** One mark for each instance, or a bar in proportion if there are many. */
export function Marks({ of: { counts, instances } }: { of: CatalogGroup }) {
  const total = instances.length;
  const step = total * 5 <= WIDTH ? 5 : 3;
  let x = 0;
  const box = (width: number, gap: number, height: number): string => {
    const path = `M${x} 15v${-height}h${width}v${height}z`;
    x += width + gap;
    return path;
  };
  const pathOf = (status: Status): string =>
    total > MARKS_MAX
      ? box(Math.max(2, Math.round((counts[status] / total) * (WIDTH - 12))), 1, HEIGHTS[status])
      : Array.from({ length: counts[status] }, () =>
          box(Math.ceil(step / 2), Math.floor(step / 2), HEIGHTS[status]),
        ).join("");
  return (
    <svg
      class="marks"
      width={WIDTH}
      height="16"
      role="img"
      aria-label={`${counts.passing} of ${count(total, "instance")} passing`}
    >
      {STATUSES.filter((status) => counts[status] > 0).map((status) => (
        <path key={status} class={status} d={pathOf(status)} />
      ))}
    </svg>
  );
}

export const Passing = ({ of: { counts, instances, status } }: { of: CatalogGroup }) =>
  counts.passing === instances.length ? (
    <span class="dim">
      {counts.passing} of {instances.length}
    </span>
  ) : (
    <span class="dim">
      <b class={status}>{counts.passing}</b> of {instances.length}
    </span>
  );

/** Explains the marks. Screen readers get the same from each row. */
export const Legend = () => (
  <p class="legend dim wide" aria-hidden="true">
    <span>Marks for instances:</span>
    {(["passing", "warning", "critical", "maintenance"] as const).map((status) => (
      <span>
        <svg class="marks" width="3" height="16">
          <path class={status} d={`M0 15v${-HEIGHTS[status]}h3V15z`} />
        </svg>
        {status}
      </span>
    ))}
  </p>
);
