// Says on the first view which routes are not known to work, although they are no problem.
import { href } from "../data/place.ts";
import { areRoutesChecked, routeProblems } from "../data/route-health.ts";
import { someOf } from "../model/words.ts";

function routedWith(state: string): string {
  const rows = routeProblems.value.filter(({ State }) => State === state);
  return someOf([...new Set(rows.flatMap(({ Routed }) => Routed))], "services");
}

/** Continues the heading's text. */
export function UncheckedRoutes() {
  const names = routedWith("unchecked");
  if (names)
    return (
      <>
        {" "}
        Some routes of {names}{" "}
        <a class="link" href={href("cluster", "doctor")}>
          could not be checked
        </a>
        .
      </>
    );
  return <>{areRoutesChecked.value === false && " Routes could not be checked."}</>;
}

export function IgnoredRoutes() {
  const names = routedWith("off");
  return names ? (
    <p class="note">
      The routes of {names} have no effect. Set <code>{"connect { enabled = true }"}</code> on the servers.
    </p>
  ) : null;
}
