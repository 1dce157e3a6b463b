// What the log and `doctor` say about a full table of idempotency keys.

/** What the table holds. */
export interface FullKeys {
  Keys: number;
  Bytes: number;
  /** The token with the largest part. Its accessor ID is empty without ACLs. */
  Largest: { AccessorID: string; Keys: number; Bytes: number };
  /** A Worker takes no keys, however few it has, because its memory is filling up. */
  LacksMemory: boolean;
}

const amount = ({ Keys, Bytes }: Pick<FullKeys, "Keys" | "Bytes">): string =>
  `${Keys} keys with ${(Bytes / 2 ** 20).toFixed(1)} MiB of results`;

/** Says who has filled it. */
export function fullKeysText(use: FullKeys): string {
  const { AccessorID } = use.Largest;
  const holder = AccessorID === "" ? "" : `, and the token with accessor ID ${AccessorID} has ${amount(use.Largest)}`;
  return `it holds ${amount(use)}${holder}${use.LacksMemory ? ", and the datacenter's memory is filling up" : ""}`;
}

/** The effect and the remedy. */
export const SEND_FEWER_KEYS: string =
  "Writes without room get 412 in the strict form, and are otherwise not safe to repeat. Use keys again with once-sequence, " +
  "read less in transactions that write, and give each app its own token.";
