// The one sentence about alerts that the first view needs.
import type { AlertStatus } from "../types/alerts.ts";
import { someOf } from "./words.ts";

/** Empty unless somebody is not being told. A token that may not see the receivers still sees the deliveries. */
export function alertTrouble({ State, Alerts, Receivers }: AlertStatus): string {
  if (State === "blocked") return "Alerts are not being sent.";
  const names = new Set([
    ...(Receivers ?? []).filter(({ LastError }) => LastError).map(({ Name }) => Name),
    ...Alerts.flatMap(({ Deliveries }) => Deliveries)
      .filter((each) => each.State !== "delivered" && each.LastError)
      .map(({ Receiver }) => Receiver),
  ]);
  return names.size === 0 ? "" : `Some alerts did not reach ${someOf([...names])}.`;
}
