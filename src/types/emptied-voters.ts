// What a server's log, its errors and `doctor` say when voters have returned without their data.

/** Voters whose IDs answer with an empty log, or at whose addresses a new server answers. */
export interface EmptiedVoters {
  Names: string[];
  /** How many voters the group has, with those. */
  Voters: number;
  /** The voters that answer and have a log. */
  Survivors: string[];
}

/** True if the other voters are too few to elect a leader. */
export const endsQuorum = ({ Names, Voters }: EmptiedVoters): boolean => 2 * Names.length >= Voters;

/** The beginning of a sentence. */
export const describeEmptied = ({ Names, Voters, Survivors }: EmptiedVoters): string =>
  `${Names.length} of ${Voters} voters (${Names.join(", ")}) returned without data, and the data is still on ${Survivors.join(", ")}`;

/** Why there is no leader, and what to do. "" if the others could still elect one. */
export function emptiedAdvice(emptied: EmptiedVoters | null): string {
  if (emptied === null || !endsQuorum(emptied)) return "";
  return (
    `no leader can be elected: ${describeEmptied(emptied)}. Give them their disks back, or else run ` +
    `"proconsul operator raft recover" on ${emptied.Survivors[0]}, first with -dry-run`
  );
}
