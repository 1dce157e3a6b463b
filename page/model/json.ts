// Checks and formats JSON by its tokens. Browsers do not all report where `JSON.parse` failed, and parsing would round
// large numbers and reorder keys.

const TOKEN = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|[\w.+-]+|[^ \t\r\n]/g;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Valid JSON without its indentation. */
export const compactJson = (text: string): string => text.match(TOKEN)!.join("");

/** Whether a value is shown as JSON. A plain `5` or `true` is also valid JSON, but may be meant as text. */
export const expectsJson = (name: string, text: string): boolean =>
  name.endsWith(".json") || (/^\s*[[{]/.test(text) && isJson(text));

/** Warns if a value such as `true` or `5` stops being JSON, since a program may read it as that. Otherwise null. */
export function scalarWarning(before: string, draft: string): string | null {
  if (!isJson(before) || isJson(draft)) return null;
  const word = draft.trim().toLowerCase();
  const hint = ["true", "false", "null"].includes(word) ? ` In JSON, write ${word}.` : "";
  return `The stored value is valid JSON, but yours is not. A program that expects JSON cannot read it.${hint}`;
}

/** The position of the first error, or null for valid JSON. */
export function jsonFault(text: string): string | null {
  if (isJson(text)) return null;
  const lines = text.slice(0, faultOffset(text)).split("\n");
  return `line ${lines.length}, column ${lines.at(-1)!.length + 1}`;
}

function faultOffset(text: string): number {
  const closers: string[] = [];
  let expected: "value" | "name" | ":" | "," = "value";
  let last = "";
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === closers.at(-1) && (expected === "," || opens(last))) {
      closers.pop();
      expected = ",";
    } else if (expected === "value" && opens(token)) {
      closers.push(token === "{" ? "}" : "]");
      expected = token === "{" ? "name" : "value";
    } else if (expected === "value" && isJson(token)) expected = ",";
    else if (expected === "name" && token.startsWith('"') && isJson(token)) expected = ":";
    else if (expected === ":" && token === ":") expected = "value";
    else if (expected === "," && token === "," && closers.length > 0)
      expected = closers.at(-1) === "}" ? "name" : "value";
    else return index;
    last = token;
  }
  return text.length;
}

const opens = (token: string): boolean => token === "{" || token === "[";

/** Indents valid JSON. Only white space changes. */
export function formatJson(text: string): string {
  let result = "";
  let last = "";
  let depth = 0;
  for (const [token] of text.matchAll(TOKEN)) {
    const closes = token === "}" || token === "]";
    if (closes) depth--;
    if (last === "," || opens(last) !== closes) result += `\n${"  ".repeat(depth)}`;
    result += token === ":" ? ": " : token;
    if (opens(token)) depth++;
    last = token;
  }
  return text.endsWith("\n") ? `${result}\n` : result;
}
