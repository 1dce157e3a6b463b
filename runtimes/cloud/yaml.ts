// Parses the YAML files of kubectl and doctl.
import { parse, type YAMLError } from "yaml";
import { fail } from "./cloud-host.ts";

/** The parser's own errors and warnings are dropped, because they quote the text. An empty file gives `{}`. */
export function parseYaml<T>(text: string, path: string): T {
  try {
    return (parse(text, { logLevel: "error", merge: true }) ?? {}) as T;
  } catch (error) {
    const line = (error as YAMLError).linePos?.[0].line;
    return fail(`${path} is not valid YAML${line === undefined ? "" : ` (line ${line})`}`);
  }
}
