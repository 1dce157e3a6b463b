// Checks that all servers have the same alert receivers. Only the leader sends alerts, with its own settings, so after
// an election they could otherwise stop or go elsewhere.
import { type Facts, Unknown } from "./facts.ts";
import { some, type CheckVerdict } from "./finding.ts";

/** Null if no server is known to have a receiver. */
export function alerts({ agent }: Facts): CheckVerdict | null {
  const { Servers = [] } = agent instanceof Unknown ? {} : agent;
  const known = Servers.flatMap(({ Settings, ...server }) => {
    if (Settings === null) return [];
    const receivers = Settings.Receivers.map(({ Name, Digest }) => `${Name} ${Digest}`).toSorted();
    return [{ ...server, ...Settings, key: receivers.join() }];
  }).toSorted((a, b) => a.Node.localeCompare(b.Node));
  // A read replica never leads, so it may do without.
  const leaders = known.filter(({ ReadReplica }) => !ReadReplica);
  const shares = (key: string): number => leaders.filter((each) => each.key === key).length;
  // The others are compared with a server that has the most common set of receivers.
  const [model] = known.filter(({ key }) => key !== "").toSorted((a, b) => shares(b.key) - shares(a.key));
  if (model === undefined) return null;
  const silent = Servers.filter(({ Settings, ReadReplica }) => Settings === null && !ReadReplica).map(
    ({ Node, Code, Error }) => new Unknown(`${Node} did not report its alert receivers: ${Error}`, Code),
  );
  const odd = leaders.filter(({ key }) => key !== model.key);
  if (odd.length === 0) return silent;
  const names = (servers: typeof odd): string => some(servers.map(({ Node }) => Node));
  const without = odd.filter(({ key }) => key === "");
  const others = odd.filter(({ key }) => key !== "");
  const Problem = [
    `${model.Node} sends alerts to ${some(model.Receivers.map(({ Name }) => Name))}, but only the leader's settings count.`,
    ...(without.length > 0 ? [`Under ${names(without)}, no alerts are sent.`] : []),
    ...(others.length > 0
      ? [`The receivers of ${names(others)} differ in name, URL, format, severity or services.`]
      : []),
  ].join(" ");
  const Remedy = `Give all servers the same alerts block. If that of ${model.Node} is right, copy it and the files that it names to ${names(odd)}. Then run this there.`;
  return [{ Severity: "warning", Problem, Remedy, Commands: ["proconsul reload"] }, ...silent];
}
