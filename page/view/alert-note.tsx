// Says on the first view that alerts are not arriving, because nothing else can tell their receivers.
import type { AlertStatus } from "../../src/types/alerts.ts";
import { get } from "../data/agent.ts";
import { href } from "../data/place.ts";
import { useRead } from "../data/reads.ts";
import { alertTrouble } from "../../src/causes/alert-trouble.ts";

export function AlertNote() {
  const { value } = useRead("alerts", () => get<AlertStatus>("alerts").then(alertTrouble), null, 30_000);
  return value ? (
    <p class="note bad">
      {value}{" "}
      <a class="link" href={href("alerts")}>
        See why
      </a>
    </p>
  ) : null;
}
