// Removes secrets from what `debug` records. The agent already hides its own tokens and keys. An archive is meant to be
// shared, so it also loses the free text where operators put credentials: commands, headers, bodies and URL paths.
import { isSecret } from "../../../config/definitions/definition-display.ts";
import { hidden } from "../../../util/secrets.ts";

/** The names of the JSON fields that hold such free text. Every string in or below them is hidden. */
const FREE_TEXT =
  /^(?:(?:script)?args|handler|body|notes|.*headers?|.*json|proxy|ConnectCAConfig|ConfigEntryBootstrap)$/i;
/**
 * The fields of a log line that hold a command or its output. The rest of the line is dropped too, because a failed
 * handler's error contains its output.
 */
const LOGGED_TEXT = /\b(watch_handler|output|args|script|command)=[^\n]*/g;
/**
 * The URL in the log line of an HTTP request. Only its first two segments stay, such as `/v1/kv`, because the rest
 * names keys.
 */
const REQUEST_TARGET = /(Request finished: method=\S+ url=)"?((?:\/[\w-]+){0,2}).*(?= from=)/g;

/** Reduces each URL to its scheme and host. */
const withoutUrlSecrets = (text: string): string =>
  text.replace(
    /:\/\/(?:[^\s/"]*@)?([^\s/?#"]+)([^\s"]*)/g,
    (_url, host: string, rest: string) => `://${host}${rest.length > 1 ? `/${hidden}` : rest}`,
  );

/** Returns a copy of a JSON value without the strings that may be secret. */
export function redactValue(value: unknown, hidesAll = false): unknown {
  if (typeof value === "string") return hidesAll && value !== "" ? hidden : withoutUrlSecrets(value);
  if (Array.isArray(value)) return value.map((item) => redactValue(item, hidesAll));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [
      name,
      redactValue(item, hidesAll || isSecret(name) || FREE_TEXT.test(name)),
    ]),
  );
}

/** Returns log lines without commands, their output, tokens and URL paths. */
export const redactLog = (lines: string): string =>
  withoutUrlSecrets(lines.replace(REQUEST_TARGET, "$1$2").replace(LOGGED_TEXT, `$1=${hidden}`)).replace(
    /\b(?=\w*?(?:token|secret|password))(\w+=)\S+/gi,
    `$1${hidden}`,
  );
