// Turns the top-level functions of our own files into arrow functions, which a minifier writes more briefly.

/** The comment with which esbuild starts each file of a bundle. */
const FILE = /^\/\/ \S+\.\w+$/;
const OWN_FILE = /^\/\/ (?:page|runtimes|src)\/\S+\.tsx?$/;
const FUNCTION = /^(async )?function ([\w$]+)(\(.*\)) \{$/;

/** A line of the result, with its index in the input. Parameters and bodies keep their columns. */
export type MovedLine = readonly [text: string, from: number];

/** Takes a bundle in esbuild's plain layout. */
export function withArrowFunctions(code: string): MovedLine[] {
  const files: MovedLine[][] = [[]];
  for (const [at, line] of code.split("\n").entries()) {
    if (FILE.test(line)) files.push([]);
    files.at(-1)!.push([line, at]);
  }
  return files.flatMap((lines) => (OWN_FILE.test(lines[0]?.[0] ?? "") ? rewritten(lines) : lines));
}

/** Arrow functions are not hoisted, so they move to the start of their file. That is enough, since imports have no cycles. */
function rewritten(lines: readonly MovedLine[]): MovedLine[] {
  const [hoisted, rest]: [MovedLine[], MovedLine[]] = [[], []];
  const isConstructor = (name: string): boolean => lines.some(([text]) => text.startsWith(`${name}.prototype`));
  for (let at = 0; at < lines.length; at++) {
    const [line, from] = lines[at]!;
    const [, async = "", name, parameters = ""] = FUNCTION.exec(line) ?? [];
    const body =
      name === undefined ? [] : lines.slice(at + 1, lines.findIndex(([text], row) => row > at && text === "}") + 1);
    if (name === undefined || isConstructor(name) || !canBeArrow(line + body.map(([text]) => text).join("\n"))) {
      rest.push([line, from]);
      continue;
    }
    const start = `let ${name}=${async}`.padEnd(line.indexOf("("));
    hoisted.push([`${start}${parameters}=>{`, from], ...body);
    at += body.length;
  }
  return [...hoisted, ...rest];
}

/** An odd number of backticks may mean that the closing brace is part of a template's text. */
const canBeArrow = (text: string): boolean =>
  !/\b(?:this|arguments|new\.target)\b/.test(text) && text.replaceAll(/\\.|[^`]/g, "").length % 2 === 0;
