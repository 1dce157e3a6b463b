// Shows the state in the tab's title and icon.
import { computed, effect } from "@preact/signals";
import { isSeen, lostSince, noLeaderSince } from "../data/connection.ts";
import { datacenter, place } from "../data/place.ts";
import { openProblems } from "../data/store.ts";
import { VIEW_TITLES } from "../model/address.ts";
import { count } from "../model/words.ts";
import { iconPath } from "./marks.tsx";

const LOOKS = { critical: ["▲", "#d8392b"], warning: ["◇", "#c27c0e"], passing: ["", "#8e9289"] } as const;
const RING = "M7 2a5 5 0 1 0 .01 0";

export function showStateInTab(): void {
  const worst = computed(() => (openProblems.value[0]?.status ?? "passing") as keyof typeof LOOKS);
  // A hidden tab has no connection, so it must not claim to know the state.
  const whyOld = computed(() =>
    !isSeen.value
      ? "Updates paused"
      : noLeaderSince.value !== null
        ? "No leader"
        : lostSince.value !== null
          ? "Disconnected"
          : "",
  );
  computed(() => {
    const amount = openProblems.value.length;
    const state = whyOld.value
      ? `○ ${whyOld.value}`
      : amount > 0 && `${LOOKS[worst.value][0]} ${count(amount, "problem")}`;
    const { name, view } = place.value;
    return [
      state,
      name || (view !== "now" && Object.hasOwn(VIEW_TITLES, view) && VIEW_TITLES[view]),
      datacenter.value,
      "Proconsul",
    ]
      .filter(Boolean)
      .join(" · ");
  }).subscribe((title) => (document.title = title));
  effect(() => {
    const status = whyOld.value ? "passing" : worst.value;
    const [, colour] = LOOKS[status];
    const paint =
      status === "critical"
        ? `fill="${colour}" fill-rule="evenodd"`
        : `fill="none" stroke="${colour}" stroke-width="2"`;
    const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 14 14"><path ${paint} d="${whyOld.value ? RING : iconPath(status)}"/></svg>`;
    document.querySelector<HTMLLinkElement>("link[rel=icon]")!.href = `data:image/svg+xml,${encodeURIComponent(svg)}`;
  });
}
