// Builds a watch's answer from the messages of its streams (docs/watching.md).
import type { Read } from "../transport.ts";
import type { StreamMessage } from "./watch-stream.ts";

/** What a watch has received. It outlasts a connection, so that the next one only sends what has changed. */
export interface ReceivedRows {
  /** The ID to resume from, or "". */
  since: string;
  /** Returns the answer after this message, unless it is incomplete. The value is the same object until it changes. */
  apply(message: Partial<StreamMessage>): Pick<Read<unknown>, "value" | "index" | "filteredByAcls"> | undefined;
}

/** Returns the rows of a watch that has received nothing. */
export function emptyRows(): ReceivedRows {
  const byKey = new Map<string, unknown>();
  let value: unknown[] | undefined;
  let index: Read<unknown>["index"] = 0;
  let filteredByAcls = false;
  const rows: ReceivedRows = {
    since: "",
    apply({ Event = "progress", ID, Index, Part, More, Changes = [], Filtered }) {
      if (Part === 0 || Event === "compacted") {
        byKey.clear();
        rows.since = "";
        value = undefined;
        filteredByAcls = false;
      }
      filteredByAcls = Filtered ?? filteredByAcls;
      for (const { Op, Key, Value } of Changes) {
        if (Op === "put") byKey.set(Key, Value);
        else byKey.delete(Key);
      }
      if (More || Event === "compacted") return;
      if (ID) rows.since = ID;
      index = Index ?? index;
      if (Event !== "progress") value = [...byKey.keys()].sort().map((key) => byKey.get(key));
      return value && { value, index, filteredByAcls };
    },
  };
  return rows;
}
