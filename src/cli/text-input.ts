// Reads what a command takes as text: a file, standard input or an operand.
import { fileText } from "../config/file-text.ts";
import { parseAnyJson } from "../config/syntax/json.ts";
import { JsonError, parseJson } from "../util/json.ts";
import { withoutOwnSecret } from "../util/shown-path.ts";
import { CliError, type Invocation } from "./command.ts";

/** Reads a file, or standard input for "-". @throws CliError if it cannot be read or decoded. */
export async function readText(call: Invocation, path: string): Promise<string> {
  const bytes = await call.readFile(path);
  try {
    return fileText(bytes);
  } catch (error) {
    const name = path === "-" ? "standard input" : path;
    throw new CliError(`Error: failed to parse ${name}: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Reads a file that holds one secret. A user may paste the secret itself in place of the file's name, so an error
 * leaves out a path that may be one.
 * @throws CliError
 */
export async function readSecret(call: Invocation, path: string): Promise<string> {
  const text = await readText(call, path).catch((error: Error) => {
    throw new CliError(path === "-" ? error.message : withoutOwnSecret(error.message, path, error));
  });
  return text.trim();
}

/** Reads an operand: "-" is standard input, "@path" is a file, and anything else is the text itself. */
export async function readTextOperand(call: Invocation, operand: string): Promise<string> {
  return operand === "-" || operand.startsWith("@") ? readText(call, operand.replace(/^@/, "")) : operand;
}

/** Returns a hint if an operand that could not be parsed is the name of a file, otherwise "". */
export async function missingAtHint({ io }: Invocation, operand: string): Promise<string> {
  if (!/^[^@{["\n][^{"\n]*$/.test(operand) || operand === "-") return "";
  const isFile = /\.(?:json|hcl)$/i.test(operand) || (await io.stat(operand).catch(() => null)) !== null;
  return isFile ? `\nTo read the file, write @${operand}` : "";
}

/** Parses JSON that a person may have edited. @throws Error with the line and the cause. */
export function parseJsonText(source: string): unknown {
  if (source.trim() === "") throw new Error("the input is empty");
  try {
    return parseJson(source);
  } catch (error) {
    // The slower parser for files knows positions and common mistakes.
    if (error instanceof JsonError) parseAnyJson(source);
    throw error;
  }
}
