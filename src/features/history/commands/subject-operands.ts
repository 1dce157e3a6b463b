// The operands of the history commands, such as `kv config/web/`.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import type { HistoryOptions } from "../../../client/api/history.ts";
import { checkedPrefix } from "../../../client/kv/prefix.ts";
import type { Read } from "../../../client/transport.ts";
import type { History } from "../../../types/journal.ts";

/** What a command is about. */
export interface CommandSubject {
  readonly area: string;
  readonly name: string;
  /** `name` is a prefix of keys. */
  readonly recurse: boolean;
}

/** @param areas the allowed first operands. @throws UsageError */
export function subjectOf({ args, flags }: Invocation, areas: readonly string[]): CommandSubject {
  const [area = "", name = ""] = args;
  if (!areas.includes(area))
    throw new UsageError(`The first argument must be one of: ${areas.filter(Boolean).join(", ")}`);
  if (area === "kv")
    return {
      area,
      name: checkedPrefix(name).replace(/^\/+/, ""),
      recurse: flags.bool("recurse") || name === "" || name.endsWith("/"),
    };
  if (flags.bool("recurse")) throw new UsageError("-recurse works only with kv");
  return { area, name, recurse: false };
}

/** Splits "kind/name". */
export function entryName({ name }: CommandSubject): [kind: string, name: string] {
  const [kind = "", ...rest] = name.split("/");
  return [kind, rest.join("/")];
}

/** The kinds of rows that an area shows if no name is given. */
export function kindsFor({ area, name }: CommandSubject): NonNullable<HistoryOptions["kinds"]> {
  if (name !== "") return [];
  return area === "health" ? ["check"] : area === "catalog" ? ["node", "service"] : [];
}

/** Reads one page of the subject's history. */
export function historyOf(
  { history }: CommandClient,
  subject: CommandSubject,
  options: HistoryOptions,
): Promise<Read<History>> {
  const { area, name, recurse } = subject;
  if (area === "kv") return history.kv(name, { ...options, recurse });
  if (area === "config") return history.config(...entryName(subject), options);
  if (area === "session") return history.session(name, options);
  if (name === "") return history.all({ ...options, kinds: kindsFor(subject) });
  return area === "health" ? history.service(name, options) : history.node(name, options);
}
