// A folder may take a value from an environment variable, with `from_env`. Such a value is a secret: it is in a
// record's body only while a command runs. This puts secrets into bodies, finds them there, and hides them in texts.
import { decodeBase64 } from "../../util/base64.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { foldSnake } from "../../util/decode-json.ts";
import { isSecret, secretPaths } from "../../util/secrets.ts";
import { hasCheckQuery } from "./check-query.ts";
import type { RecordBody, Named, SecretVariable, StackRecord } from "./types.ts";

/** The environment's variables. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** What stands in the place of a secret. */
const MASK = "(secret)";

/** A copy of `value` with something else at `path`. It is unchanged if the path leads nowhere. */
function replaced(value: unknown, [step, ...rest]: SecretVariable["path"], by: unknown): unknown {
  if (step === undefined) return by;
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, step)) return value;
  const inner = replaced((value as RecordBody)[step], rest, by);
  return Array.isArray(value) ? value.with(step as number, inner) : { ...value, [step]: inner };
}

/** The record's body, with what `valueOf` gives in the place of each secret. */
export const bodyWith = (
  { body, secrets = [] }: StackRecord,
  valueOf: (secret: SecretVariable) => unknown,
): RecordBody => secrets.reduce((done, secret) => replaced(done, secret.path, valueOf(secret)) as RecordBody, body);

/** The record's body, with the values of its variables. One that is not set counts as empty. */
export const bodyIn = (record: StackRecord, variables: Variables): RecordBody =>
  bodyWith(record, ({ variable }) => {
    const value = variables[variable] ?? "";
    return record.kind === "key" ? utf8(value).toBase64() : value;
  });

/** Returns a function that hides the records' secrets in a text, such as a server's error. */
export function masker(records: readonly StackRecord[], variables: Variables): (text: string) => string {
  return maskerOf(records.flatMap(({ secrets = [] }) => secrets.flatMap(({ variable }) => variables[variable] || [])));
}

/** Returns a function that hides these values in a text. */
export function maskerOf(values: readonly string[]): (text: string) => string {
  const cases = values.flatMap((value) => [value, value.toLowerCase(), value.toUpperCase()]);
  const spellings = new Set(cases.flatMap((value) => [value, JSON.stringify(value).slice(1, -1)]));
  const longestFirst = [...spellings].sort((a, b) => b.length - a.length);
  return (whole) => longestFirst.reduce((done, secret) => done.replaceAll(secret, MASK), whole);
}

/** True if a part of its body is secret, or all of it. */
export const isSecretRecord = (record: StackRecord | undefined): boolean =>
  Boolean(record?.secrets?.length || record?.isOutside);

/** The lists whose items are not read back in the order of the file. An index cannot locate a secret in them. */
const SORTED_LISTS = new Set([
  "Sources",
  "Checks",
  "Policies",
  "ServiceIdentities",
  "NodeIdentities",
  "TemplatedPolicies",
]);

/** Finds a path of a file in a server's body, which may spell fields otherwise, and have a list for a single block. */
export function pathIn(value: unknown, path: SecretVariable["path"]): SecretVariable["path"] | null {
  const [step, ...rest] = path;
  if (step === undefined) return typeof value === "string" ? [] : null;
  if (typeof value !== "object" || value === null) return null;
  const below = (at: string | number, steps: SecretVariable["path"]): SecretVariable["path"] | null => {
    const inner = pathIn((value as RecordBody)[at], steps);
    return inner && [at, ...inner];
  };
  if (Array.isArray(value)) return typeof step === "number" ? below(step, rest) : below(0, path);
  if (typeof step === "number") return pathIn(value, rest);
  const field = Object.hasOwn(value, step)
    ? step
    : Object.keys(value).find((each) => foldSnake(each) === foldSnake(step));
  const isMoved = SORTED_LISTS.has(field ?? "") && ((value as RecordBody)[field!] as unknown[]).length > 1;
  return field === undefined || isMoved ? null : below(field, rest);
}

/** The texts in a server's record that may be these secrets. A key is never quoted, and has none. */
export function storedSecrets({ kind, body }: StackRecord, secrets: readonly SecretVariable[] = []): string[] {
  const textsAt = (value: unknown, [step, ...rest]: readonly string[]): string[] => {
    if (Array.isArray(value)) return value.flatMap((item) => textsAt(item, step === undefined ? [] : [step, ...rest]));
    if (step === undefined) return typeof value === "string" && value !== "" ? [value] : [];
    const fields = typeof value === "object" && value !== null ? Object.entries(value) : [];
    return fields.flatMap(([field, inner]) => (foldSnake(field) === foldSnake(step) ? textsAt(inner, rest) : []));
  };
  const fieldsOf = ({ path }: SecretVariable): string[] => path.filter((step) => typeof step === "string");
  return kind === "key" ? [] : secrets.flatMap((secret) => textsAt(body, fieldsOf(secret)));
}

/** The bytes of a key. */
export const valueOfKey = (body: RecordBody | null): Uint8Array =>
  decodeBase64((body?.["Value"] as string | null | undefined) ?? "");

/** The places in a record that are secret wherever their values come from. */
export function secretPathsOf({ kind, name }: Named, body: RecordBody | null): SecretVariable["path"][] {
  if (kind === "url" && hasCheckQuery(body)) return [["CheckPath"], ...secretPaths({ ...body, CheckPath: "" })];
  if (kind !== "key") return secretPaths(body);
  return isSecret(name, text(valueOfKey(body))) ? [["Value"]] : [];
}
