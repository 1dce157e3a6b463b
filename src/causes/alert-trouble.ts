// One sentence for the overview of a datacenter's status, which says that alerts are not reaching their receivers.
import type { AlertStatus } from "../types/alerts.ts";
import { someOf } from "./words.ts";

/**
 * Empty if alerts are being delivered. A token that may not read the receivers still sees the failed deliveries, so
 * both are checked.
 */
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
