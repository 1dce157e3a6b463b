// What the page sends when it saves an ACL record, and how it joins two people's edits.
import { isSecretName } from "../../src/util/secrets.ts";
import type { AclRecord } from "./acl-records.ts";
import { mergeLines } from "./diff.ts";
import { jsonFault } from "./json.ts";

/** What the API, and the page, show in place of a secret. */
export const HIDDEN = "<hidden>";

/** The server sets these. Indexes also differ between datacenters. */
const SERVER_FIELDS = ["SecretID", "Hash", "CreateIndex", "ModifyIndex", "CreateTime"];

/** Drops the secret and the server's own fields. All others stay, known or not, so a save cannot lose one. */
export const editable = (stored: object): AclRecord =>
  Object.fromEntries(Object.entries(stored).filter(([field]) => !SERVER_FIELDS.includes(field)));

/** Policies and the token that every datacenter has. They cannot be deleted. */
export const isBuiltIn = (id: string): boolean => id.startsWith("00000000-0000-0000-0000-0000000000");

const isEmpty = (value: unknown): boolean => !value || (Array.isArray(value) && value.length === 0);

/** JSON with sorted keys. */
const textOf = (value: unknown): string =>
  JSON.stringify(
    value,
    (_, each: unknown) =>
      typeof each === "bigint"
        ? Number(each)
        : each?.constructor === Object || (each && !Object.getPrototypeOf(each))
          ? Object.fromEntries(Object.entries(each as object).sort(([a], [b]) => (a < b ? -1 : 1)))
          : each,
    2,
  );

/** The fields that differ. An empty field is the same as an absent one. */
export const changedFields = (a: AclRecord, b: AclRecord): (keyof AclRecord)[] =>
  (Object.keys({ ...a, ...b }) as (keyof AclRecord)[]).filter(
    (field) => !(isEmpty(a[field]) && isEmpty(b[field])) && textOf(a[field]) !== textOf(b[field]),
  );

/** Applies my changes to their version. Null if we both changed the same field, or the same lines of the rules. */
export function mergeEdits(base: AclRecord, mine: AclRecord, theirs: AclRecord): AclRecord | null {
  const merged: Record<string, unknown> = { ...theirs };
  const clashes = changedFields(base, theirs).filter((field) => changedFields(mine, theirs).includes(field));
  for (const field of changedFields(base, mine)) {
    merged[field] = mine[field];
    if (!clashes.includes(field)) continue;
    const parts = field === "Rules" ? mergeLines(base.Rules ?? "", mine.Rules ?? "", theirs.Rules ?? "") : [null];
    if (!parts.every(Array.isArray)) return null;
    merged[field] = parts.flat().join("\n");
  }
  return merged;
}

/** An auth method's configuration as JSON, without its secrets. */
export const configText = (config: AclRecord["Config"]): string =>
  textOf(
    Object.fromEntries(
      Object.entries(config ?? {}).map(([name, value]) => [name, value && isSecretName(name) ? HIDDEN : value]),
    ),
  );

/** Reads an edited `configText`, and puts the stored secrets back. @throws Error that says what to correct. */
export function configFrom(text: string, stored: AclRecord["Config"]): Record<string, unknown> {
  const fault = jsonFault(text);
  if (fault) throw new Error(`The configuration has invalid JSON at ${fault}.`);
  if (!text.trim().startsWith("{")) throw new Error("The configuration must be a JSON object.");
  const settings = Object.entries(JSON.parse(text) as object).map(([name, value]) => {
    if (value !== HIDDEN) return [name, value];
    if ((stored?.[name] ?? HIDDEN) === HIDDEN) throw new Error(`Enter the real value of ${name}.`);
    return [name, stored?.[name]];
  });
  return Object.fromEntries(settings);
}

/** A record as lines, to show what someone else has changed. */
export const recordText = ({ Rules = "", Config, ...rest }: AclRecord): string =>
  [textOf(rest), configText(Config), Rules].join("\n");

/** The API knows no days, so they become hours. @throws Error that says what to correct. */
export function withLifetimes(draft: AclRecord): AclRecord {
  const record = { ...draft };
  for (const field of ["ExpirationTTL", "MaxTokenTTL"] as const) {
    const given = draft[field];
    if (!given) continue;
    record[field] = given.replaceAll(" ", "").replace(/^([\d.]+)d/, (_, days: string) => `${Number(days) * 24}h`);
    if (!/^(?:(?:\d+\.?\d*|\.\d+)(?:h|m|[mµun]?s))*$|^0$/.test(record[field]))
      throw new Error(`“${given}” is not a lifetime. Enter one such as 30m, 24h or 7d.`);
  }
  return record;
}
