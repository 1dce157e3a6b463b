// Finds the voters whose machines have returned without their data. They answer, but no election can count on them.
import { isVoter } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { EmptiedVoters } from "../../types/emptied-voters.ts";
import type { Hello } from "./server-hello.ts";

/** @param hellos this server's own, and those of the servers that answer. Null if there is no such voter. */
export function emptiedVoters(hellos: readonly Hello[]): EmptiedVoters | null {
  const views = hellos.flatMap(({ configuration, hasHadLeader }) =>
    hasHadLeader ? viewOf(configuration, hellos) : [],
  );
  // A server may have an outdated configuration, so the most hopeful one counts.
  const [view] = views.toSorted((a, b) => a.Names.length / a.Voters - b.Names.length / b.Voters);
  return view === undefined || view.Names.length === 0 || view.Survivors.length === 0 ? null : view;
}

function viewOf(configuration: Configuration, hellos: readonly Hello[]): EmptiedVoters {
  const voters = configuration.servers.filter(({ voter }) => voter);
  const survivors = hellos.filter(({ state, member }) => state !== "empty" && isVoter(configuration, member.id));
  const absent = voters.filter(({ id }) => !survivors.some(({ member }) => member.id === id));
  // An initial server that still has its promise has lost nothing, and is about to take the first configuration.
  const isLate = ({ knows }: Hello): boolean => voters.every(({ id }) => knows.includes(id));
  // One with a new id may have got a log from a leader that had not yet noticed the loss. It still has no vote.
  const returned = hellos.filter(
    (hello) =>
      !survivors.includes(hello) &&
      !isLate(hello) &&
      absent.some(({ id, address }) => hello.member.id === id || hello.address === address),
  );
  return { Names: namesOf(returned), Voters: voters.length, Survivors: namesOf(survivors) };
}

const namesOf = (hellos: readonly Hello[]): string[] => hellos.map(({ member }) => member.name).sort();
