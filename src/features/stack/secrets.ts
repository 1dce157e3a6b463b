// Values from the environment. They are in a record's body only while a command runs.
import { encodeBase64 } from "../../util/base64.ts";
import { utf8 } from "../../util/bytes.ts";
import type { Body, Secret, StackRecord } from "./types.ts";

/** The environment's variables. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** What stands in the place of a secret. */
const MASK = "(secret)";

/** A copy of `value` with something else at `path`. It is unchanged if the path leads nowhere. */
function replaced(value: unknown, [step, ...rest]: Secret["path"], by: unknown): unknown {
  if (step === undefined) return by;
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, step)) return value;
  const inner = replaced((value as Body)[step], rest, by);
  return Array.isArray(value) ? value.with(step as number, inner) : { ...value, [step]: inner };
}

/** The record's body, with what `valueOf` gives in the place of each secret. */
export const bodyWith = ({ body, secrets = [] }: StackRecord, valueOf: (secret: Secret) => unknown): Body =>
  secrets.reduce((done, secret) => replaced(done, secret.path, valueOf(secret)) as Body, body);

/** The record's body, with the values of its variables. One that is not set counts as empty. */
export const bodyIn = (record: StackRecord, variables: Variables): Body =>
  bodyWith(record, ({ variable }) => {
    const value = variables[variable] ?? "";
    return record.kind === "key" ? encodeBase64(utf8(value)) : value;
  });

/** Returns a function that hides the records' secrets in a text, such as a server's error. */
export function masker(records: readonly StackRecord[], variables: Variables): (text: string) => string {
  const values = records.flatMap(({ secrets = [] }) => secrets.flatMap(({ variable }) => variables[variable] || []));
  const spellings = new Set(values.flatMap((value) => [value, JSON.stringify(value).slice(1, -1)]));
  const longestFirst = [...spellings].sort((a, b) => b.length - a.length);
  return (text) => longestFirst.reduce((done, secret) => done.replaceAll(secret, MASK), text);
}

/** The fields that are secret wherever their value comes from. */
const SECRET_FIELDS = new Set(["PrivateKey", "ServiceAccountJWT", "OIDCClientSecret"]);

/** The paths of such fields in a value. */
export function secretPaths(value: unknown): Secret["path"][] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([field, inner]) => {
    const step = Array.isArray(value) ? Number(field) : field;
    const isSecret = SECRET_FIELDS.has(field) && typeof inner === "string" && inner !== "";
    return isSecret ? [[step]] : secretPaths(inner).map((path) => [step, ...path]);
  });
}

/** True if a value has such a field. */
export const hasSecretField = (value: unknown): boolean => secretPaths(value).length > 0;
