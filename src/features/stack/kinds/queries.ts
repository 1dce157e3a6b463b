// How `plan`, `apply` and `dump` read and write prepared queries. One without a name is known only by its ID, so it
// cannot be in a folder, unless it is a template.
import { pruned, unindexed, without } from "../bodies.ts";
import type { RecordBody } from "../types.ts";
import type { KindApi, Present } from "./kind.ts";

function presentOf(stored: RecordBody): Present {
  const objection = stored["Token"] ? "it has a token" : stored["Session"] ? "it ends with a session" : undefined;
  const body = pruned(without(unindexed(stored), "ID", "Name", "Token", "Session"));
  return { kind: "query", name: String(stored["Name"]), body, stored, ...(objection && { objection }) };
}

/** Reads all queries at once. Its writes have no check-and-set. */
export const queries: KindApi = {
  async read(api) {
    const all = ((await api.read<RecordBody[] | null>("query")).value ?? []).map(presentOf);
    return all.filter(({ name, body }) => name !== "" || body["Template"] !== undefined);
  },
  needs: (name, _body, access) => [{ resource: "query", name, access }],
  async write(api, { name, body }, present) {
    const path = present === undefined ? "query" : `query/${present.stored["ID"]}`;
    if (body === null) await api.write("DELETE", path);
    else await api.write(present === undefined ? "POST" : "PUT", path, {}, {}, { ...body, Name: name });
    return true;
  },
};
