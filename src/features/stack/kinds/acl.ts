// How `plan`, `apply` and `dump` read and write policies, roles, auth methods and binding rules. In a folder they refer
// to each other by name, because IDs differ between datacenters.
import { RESERVED_ID_PREFIX } from "../../../acl/builtin.ts";
import { segment, type Transport } from "../../../client/transport.ts";
import { errorMeans } from "../../../types/error-phrases.ts";
import { listIn, pruned, unindexed, without } from "../bodies.ts";
import { bindingRuleName, type RecordBody, type RecordKindName } from "../types.ts";
import { type KindApi, mapReads, type WantedNames, type Present, readWhole } from "./kind.ts";

/** True for the error of an agent without ACLs. */
export const isAclOff = (error: unknown): boolean => errorMeans(error, "acls-disabled");

interface Shape {
  readonly list: string;
  /** The field that stands in a record's path. */
  readonly key: "ID" | "Name";
  /** The list leaves some fields out. */
  readonly isSummarized: boolean;
}

function presentOf(kind: RecordKindName, stored: RecordBody): Present {
  const body = pruned({
    ...without(unindexed(stored), "ID", "Name"),
    Policies: listIn(stored, "Policies")
      .map(({ Name }) => String(Name))
      .sort()
      .map((Name) => ({ Name })),
    TemplatedPolicies: listIn(stored, "TemplatedPolicies").map((each) => without(each, "TemplateID")),
  });
  return { kind, name: kind === "binding-rule" ? bindingRuleName(body) : String(stored["Name"]), body, stored };
}

function aclKind(kind: RecordKindName, { list, key, isSummarized }: Shape): KindApi {
  const pathOf = (stored: RecordBody): string => `acl/${kind}/${segment(String(stored[key]))}`;
  return {
    async read(api: Transport, names: WantedNames) {
      const listed = await readWhole(api, `acl/${list}`, "acl read").catch((error: unknown) => {
        if (names === null && isAclOff(error)) return [];
        throw error;
      });
      const own = listed.filter(({ ID }) => !String(ID).startsWith(RESERVED_ID_PREFIX));
      const whole = isSummarized
        ? await mapReads(own, async (each) => (await api.read<RecordBody>(pathOf(each))).value)
        : own;
      return whole.map((stored) => presentOf(kind, stored));
    },
    needs: (_name, _body, access) => [{ resource: "acl", name: "", access }],
    // These routes have no check-and-set, so this reads the record's index once more, just before the write.
    async write(api, { name, body }, present) {
      const path = present === undefined ? `acl/${kind}` : pathOf(present.stored);
      if (present !== undefined) {
        const { value } = await api.read<RecordBody | null>(path, {}, {}, null);
        if (value?.["ModifyIndex"] !== present.stored.ModifyIndex) return false;
      }
      if (body === null) await api.write("DELETE", path);
      else await api.write("PUT", path, {}, {}, kind === "binding-rule" ? body : { ...body, Name: name });
      return true;
    },
  };
}

/** The four kinds. */
export const aclKinds: Readonly<Record<"policy" | "role" | "auth-method" | "binding-rule", KindApi>> = {
  policy: aclKind("policy", { list: "policies", key: "ID", isSummarized: true }),
  role: aclKind("role", { list: "roles", key: "ID", isSummarized: false }),
  "auth-method": aclKind("auth-method", { list: "auth-methods", key: "Name", isSummarized: true }),
  "binding-rule": aclKind("binding-rule", { list: "binding-rules", key: "ID", isSummarized: false }),
};
