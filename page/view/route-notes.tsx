// Says on the first view which routes are not known to work, although they are no problem.
import { href } from "../data/place.ts";
import { areRoutesChecked, routeProblems } from "../data/route-health.ts";
import { routedWith } from "../../src/causes/overview.ts";

/** Continues the heading's text. */
export function UncheckedRoutes() {
  const names = routedWith(routeProblems.value, "unchecked");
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
  const names = routedWith(routeProblems.value, "off");
  return names ? (
    <p class="note">
      The routes of {names} have no effect. Set <code>{"connect { enabled = true }"}</code> on the servers.
    </p>
  ) : null;
}
