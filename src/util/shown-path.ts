// Keeps a secret out of an error when it was given in place of the path of its file. Nothing marks a secret, so a value
// is shown only if it has the form of a path.

const HIDDEN = "<hidden>";
const ADVICE = ". The value is hidden, because it may be a secret: give the path of a file";
/** A URL, a PEM block, a line of a key file, or base64 that happens to have slashes. */
const NO_PATH = /:\/\/|[\n\r]|-----|=$|^(?=.*[A-Z])(?=.*\d)[A-Za-z\d+/]{32,}$/;
const STARTS_AS_PATH = /^(?:\.{1,2}[\\/]|~\/|[A-Za-z]:[\\/]|\\\\|\/?\.?[a-z][a-z\d_.-]+(?:\/|\\)|\/[A-Z][a-z]+\/)/;
const ENDS_AS_PATH =
  /\.(?:ca|cer|ce?rt|conf|csr|gz|hcl|json|jwt|keys?|log|pem|pid|secret|snap|tgz|token|toml|txt|url|ya?ml)$/i;
/** Such as `config` or `/missing`. It is no generated secret, but may be a chosen one. */
const SHORT_NAME = /^(?:\/?[A-Za-z._ -]{0,19}\d?|[\w.-]{1,40}\.[a-z]{1,4})$/;

const isPath = (value: string): boolean =>
  !NO_PATH.test(value) && (STARTS_AS_PATH.test(value) || ENDS_AS_PATH.test(value));

/** Replaces a value in the message of a failure to open it, unless it looks like a path or is a short name. */
export const withoutSecret = (message: string, path: string): string =>
  SHORT_NAME.test(path) ? message : withoutOwnSecret(message, path);

/** The same for a file that holds a secret. There a short word may well be the secret itself. */
export function withoutOwnSecret(message: string, path: string): string {
  if (path === "" || isPath(path)) return message;
  // A short value may also be part of a word of the message.
  const hidden = message.replaceAll(path, (found, at: number) =>
    /\w/.test((message[at - 1] ?? "") + (message[at + path.length] ?? "")) ? found : HIDDEN,
  );
  return hidden === message ? message : hidden.replace(ADVICE, "") + ADVICE;
}
