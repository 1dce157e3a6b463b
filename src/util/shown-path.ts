// Keeps a secret out of an error when it was given in place of the path of its file. Nothing marks a secret, so a value
// is shown only if it exists on disk, or has the form of a path or of an ordinary name.

const HIDDEN = "<hidden>";
const ADVICE = /\. The value is hidden, because [^:]*: give the path of a file/;
const KEY_TEXT = /[\n\r]|-----(?:BEGIN|END)/;
const TOKEN = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|eyJ[\w-]+\.[\w-]+\.[\w-]*)$/i;
const BASE64 = /^(?:[A-Za-z\d+/]{20,}==?|(?=.*[A-Z])(?=.*\d)[A-Za-z\d+/]{32,})$/;
const NO_PATH = /:\/\/|-----|=$/;
const IN_USUAL_FOLDER = /^\/(?:etc|home|mnt|opt|root|run|srv|tmp|usr|var|consul|secrets|Users|Volumes)\//;
const STARTS_AS_PATH =
  /^(?:\.{1,2}[\\/]|~\/|[A-Za-z]:[\\/]|\\\\|\/?\.?[a-z][a-z\d_.-]+[\\/]|\/[A-Z][a-z]+\/|(?:\$\w+|\$\{\w+\}|%\w+%)[\\/])/;
const ENDS_AS_PATH =
  /\.(?:ca|cer|ce?rt|conf|csr|gz|hcl|json|jwt|keys?|log|pem|pid|secret|snap|tgz|token|toml|txt|url|ya?ml)$/i;
/** Such as `config` or `/missing`. It is no generated secret, but may be a chosen one. */
const SHORT_NAME = /^(?:\/?[A-Za-z._ -]{0,19}\d?|[\w.-]{1,40}\.[a-z]{1,4})$/;
/** Such as `token`, `TLS`, `dc1` or `MyCompanyRootCA2024`. */
const WORD = /^(?:[a-z]{1,14}|[A-Z]{1,10}|[a-z]{0,14}(?:[A-Z][a-z]{1,13})+[A-Z]{0,4})?\d{0,4}$/;
/** Runs of consonants, which words do not have and random text does. */
const UNSPEAKABLE = /[b-df-hj-np-tv-xz]{6}|^[B-DF-HJ-NP-TV-XZ][b-df-hj-np-tv-xz]+$/;
/** Such as `hunter2`. */
const PASSWORD = /^[A-Za-z]{4,}\d+$/;

/** True if a text is made of words, which a generated secret is not. */
export function isWords(text: string): boolean {
  const runs = text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [];
  // Random text changes between small letters, capitals and digits about every second character.
  const isCalm = text.length <= 6 || runs.join("").length >= 3 * runs.length || !/[A-Z]/.test(text);
  return (
    isCalm && !runs.some((run) => UNSPEAKABLE.test(run)) && text.split(/[\\/._ -]/).every((part) => WORD.test(part))
  );
}

/** True for what plainly is a key or a token, and no path. */
export function isPlainlySecret(value: string): boolean {
  if (KEY_TEXT.test(value) || TOKEN.test(value)) return true;
  // A path can consist of the characters of base64.
  return BASE64.test(value) && !IN_USUAL_FOLDER.test(value) && !isWords(value);
}

/** What a value looks like if it must be hidden, otherwise null. */
function suspicionOf(value: string): string | null {
  if (isPlainlySecret(value)) return TOKEN.test(value) ? "a token" : "a key";
  if (NO_PATH.test(value)) return value.includes("://") ? "a URL, which may hold a secret" : "a key";
  const isShown = STARTS_AS_PATH.test(value) || ENDS_AS_PATH.test(value) || (isWords(value) && !PASSWORD.test(value));
  return isShown ? null : "a secret";
}

/** The runtime marks the failure to open something that exists. */
const isOnDisk = (error: unknown): boolean =>
  error instanceof Error && ((error as { isOnDisk?: boolean }).isOnDisk === true || isOnDisk(error.cause));

/** Replaces a value in the message of a failure to open it, unless it exists or looks like a path or a name. */
export const withoutSecret = (message: string, path: string, error?: unknown): string =>
  SHORT_NAME.test(path) || isWords(path) ? message : withoutOwnSecret(message, path, error);

/** The same for a file that holds a secret. There a word like a password may well be the secret itself. */
export function withoutOwnSecret(message: string, path: string, error?: unknown): string {
  const suspicion = path === "" || isOnDisk(error) ? null : suspicionOf(path);
  if (suspicion === null) return message;
  // A short value may also be part of a word of the message.
  const hidden = message.replaceAll(path, (found, at: number) =>
    /\w/.test((message[at - 1] ?? "") + (message[at + path.length] ?? "")) ? found : HIDDEN,
  );
  if (hidden === message) return message;
  return `${hidden.replace(ADVICE, "")}. The value is hidden, because it looks like ${suspicion}: give the path of a file`;
}
