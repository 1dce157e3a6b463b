// The one rule for what counts as a secret in displays and dumps: plans, the history, the web UI and alerts. It judges
// by a value's name and by its text. Nothing that is stored, backed up or read by name goes through it.
import { hideQueries } from "./hide-queries.ts";

/** The placeholder for a secret. */
export const hidden: string = "hidden";

const WORDS =
  "secret|passw|passphrase|token|credential|authorization|cookie|accountjwt|(?<![a-z])(?:pass|pwd)(?![a-z])|" +
  "(?:api|app|access|account|auth|client|encryption|license|master|private|signing)[-_. /]?key";
const SECRET_WORD = new RegExp(WORDS, "i");
/** As in `STRIPE_KEY`. In lower case, most such names are like `sort_key`. */
const VARIABLE_KEY = /[A-Z\d]_KEY$/;
/** Fields of the API that only describe tokens. */
const ABOUT_TOKENS = /^(?:TokenLocality|TokenNameFormat|MaxTokenTTL)$/;
const AMOUNT = /(?<![a-z])(?:max|min|ttl|limit|length|timeout|count|age|days|seconds)(?![a-z])[^/]*$/i;

const inWords = (name: string): string => name.replace(/(?<=[a-z])(?=[A-Z])/g, "_");

/**
 * Names in which a secret word only describes something else, such as `token-service`. The nouns are listed, since
 * `token-github` is a token.
 */
const OTHER_THING = new RegExp(
  "(?:token|cookie|password|credential|authorization)s?[-_. ]?(?:service|svc|server|banner|consent|notice|policy|" +
    "reset|issuer|endpoint|domain|name|type|bucket|rotation)(?![a-z])|secrets?[-_. ]?(?:service|svc|name)(?![a-z])|" +
    "tokeni[sz](?:er|ation)|passwordless|secretar(?:y|iat)|cookiecutter",
  "gi",
);

/** True for a key, a field or a header whose name suggests a secret. */
export function isSecretName(name: string): boolean {
  if (VARIABLE_KEY.test(name)) return true;
  const words = inWords(name);
  if (!(SECRET_WORD.test(name) || SECRET_WORD.test(words)) || ABOUT_TOKENS.test(name)) return false;
  const rest = words.replace(OTHER_THING, "_");
  return rest === words || /key|code|hash|salt|seed/i.test(rest) || SECRET_WORD.test(rest);
}

/** A switch is no secret, and neither is an amount such as `max_tokens`. */
const isNamedSecret = (name: string, value: string): boolean =>
  isSecretName(name) &&
  !/^(?:true|false|null|)$/.test(value.trim()) &&
  !(/^\s*\d[\d.]*[a-z]{0,2}\s*$/.test(value) && AMOUNT.test(inWords(name)));

/** A login whose password has an unescaped `/`, `?` or `#`. A host with a port, or with `{{Port}}`, does not match. */
const BROKEN_LOGIN = /:\/\/([^\s/?#@:[]*:)(?!\d+[/?#]|\{\{)[^\s/?#@]*[/?#]\S{0,256}@/g;

const SECRET_PARAMETER =
  /((?:token|secret|passw(?:or)?d|(?:api|access|secret)[_-]?key|[?&](?:key|sig|signature))=)[^\s&]+/gi;
/** Hides the password of every URL in `text`, and secrets given like `?token=`, `-password=` or `API_KEY=`. */
export const hidePasswords = (text: string): string =>
  text
    .replace(BROKEN_LOGIN, `://$1${hidden}@`)
    .replace(/:\/\/([^\s/?#]*)@/g, (whole, login: string, at: number, all: string) => {
      // A user without a password is usually a token, but SSH has none.
      if (all.endsWith("ssh", at) && !login.includes(":")) return whole;
      const user = /^[^:]*:(?=.)/.exec(login)?.[0] ?? "";
      return `://${user}${hidden}@`;
    })
    .replace(SECRET_PARAMETER, `$1${hidden}`);

/** Secrets that follow a telling start: vendors' keys, webhooks of chats, XML elements, and the logins of Go's DSNs. */
const TELLING = [
  /(?<![\w-])(?:[sr]k_(?:live|test)_|gh[pousr]_|github_pat_|glpat-|xox[abprs]-|sk-|hvs\.)(?=[\w-]{16})/,
  /hooks\.slack\.com\/\w+\/|discord(?:app)?\.com\/api\/webhooks\//,
  /<[\w-]{0,32}(?:[Pp]assword|[Ss]ecret)>(?!<)/,
  /^[\w.-]{1,64}:(?=[^\s@]{1,256}@(?:tcp|unix)\()/,
];

/** Hides the rest of a text from such a start. */
function hideTold(text: string, start: RegExp): string {
  const told = start.exec(text);
  return told === null ? text : text.slice(0, told.index + told[0].length) + hidden;
}

const PRIVATE_KEY = /(-----BEGIN [A-Z ]{0,32}PRIVATE KEY[A-Z ]{0,8}-----)[^]*/;
/** `name = value` anywhere. Prose has colons too, so `name: value` counts only in quotes or at the start of a line. */
const ASSIGNMENT =
  /(?<![\w.-])([\w.-]{1,128})[ \t]{0,64}=(?!=)|["']([\w./-]{1,128})\\?["']\s{0,64}:|^[ \t-]{0,64}([\w.][\w.-]{0,127}):(?!\S)/gm;
const ASSIGNED = /\s*(?:"([^"]{0,64})|'([^']{0,64})|([^\s,;&}]{0,64}))/y;

/** Hides the rest of a text from its first assignment to a secret name, because a value may be a block. */
function hideAssigned(text: string): string {
  for (const { 0: start, 1: plain, 2: quoted, 3: first, index } of text.matchAll(ASSIGNMENT)) {
    const name = (plain ?? quoted ?? first)!;
    if (!isSecretName(name)) continue;
    const at = (ASSIGNED.lastIndex = index + start.length);
    if (isNamedSecret(name, ASSIGNED.exec(text)!.slice(1).join(""))) return `${text.slice(0, at)} ${hidden}`;
  }
  return text;
}

/** A value as it may be shown: without the logins of URLs, private keys, and all that has a secret name. */
function shownValue(name: string, value: string): string {
  if (isNamedSecret(name, value)) return hidden;
  const shown = TELLING.reduce(hideTold, value).replace(PRIVATE_KEY, `$1 ${hidden}`);
  return /[:=]/.test(shown) ? hidePasswords(hideAssigned(shown)) : shown;
}

/** True if a value is a secret, or has one in it. */
export const isSecret = (name: string, value: string): boolean =>
  isNamedSecret(name, value) || shownValue("", value) !== value;

/** A check's output as it may be shown. An application or an older agent may have written it. */
export const shownOutput = (output: string): string => shownValue("", hideQueries(output));

/** The place of a value in a record. */
type Steps = (string | number)[];

/** These name a record, or talk about secrets. */
const NOT_VALUES = /^(?:Name|Node|Service|ServiceName|(?:Check|Service)?ID|Description|Rules|Selector)$/;

/** A copy with what `by` gives for each text that is a secret or has one. Parts without any are not copied. */
function replaceSecrets(value: unknown, name: string, path: Steps, by: (shown: string) => unknown): unknown {
  if (typeof value === "string") {
    if (value === "" || NOT_VALUES.test(name)) return value;
    const shown = name === "Output" ? shownOutput(value) : shownValue(name, value);
    return shown === value ? value : by(shown);
  }
  if (typeof value !== "object" || value === null) return value;
  const fields = value as Record<string | number, unknown>;
  const isList = Array.isArray(value);
  let copy: typeof fields | undefined;
  for (const step of isList ? value.keys() : Object.keys(value)) {
    path.push(step);
    const inner = replaceSecrets(fields[step], isList ? name : nameOf(step as string, fields, name), path, by);
    path.pop();
    if (inner === fields[step]) continue;
    copy ??= Object.setPrototypeOf(isList ? [...value] : { ...value }, Object.getPrototypeOf(value));
    copy![step] = inner;
  }
  return copy ?? value;
}

/** The name by which a field is judged. A header may be a pair of a name and a value. */
function nameOf(field: string, { Name }: Record<string, unknown>, parent: string): string {
  if (typeof Name === "string" && (field === "Value" || field === "Exact")) return `${Name}/${field}`;
  return /secret|credential/i.test(parent) ? `${parent}/${field}` : field;
}

/** The places of the texts in a record that are secrets, or have one in them. */
export function secretPaths(record: unknown): Steps[] {
  const paths: Steps[] = [];
  const path: Steps = [];
  replaceSecrets(record, "", path, () => paths.push([...path]));
  return paths;
}

/** A record as it may be shown. It is the same object if it has no secret. */
export const shownRecord = <R extends object>(record: R): R => replaceSecrets(record, "", [], (shown) => shown) as R;
