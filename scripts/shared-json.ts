// Shrinks openapi.json in a bundle to a quarter. A part that repeats becomes a constant, a list of keys that repeats
// becomes a function, and what follows from other fields is left out. The module builds the same document again.
import { readFileSync } from "node:fs";
import { runInNewContext } from "node:vm";
import type { Plugin } from "esbuild";

type Fields = Record<string, unknown>;

/** A rarer part compresses better without a name. */
const REPEATS_MIN = 4;

/** Takes a schema whose `required` lists the optional properties, and turns that list around. */
const INVERT = "(s)=>({...s,required:Object.keys(s.properties).filter((name)=>!s.required.includes(name))})";
/** The fields that scripts/openapi/document.ts derives from an operation's path and method. */
const NAMES = String.raw`(path,method)=>(path=path.replace(/^\/(?:v1\/)?/,""),{
  operationId:method+path.replaceAll("{","by-").replace(/(?:^\W*|\W+)(\w?)/g,(_,letter)=>letter.toUpperCase()),
  tags:[path.split(/[/.]/)[0]]})`;
const invert = runInNewContext(INVERT) as (schema: Fields) => Fields;
const namesOf = runInNewContext(NAMES) as (path: string, method: string) => Fields;

const { stringify } = JSON;
const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null;

/** Returns the inverted form of a schema if that is shorter and can be turned back, and otherwise the value itself. */
function shorter(value: Fields): Fields {
  if (!Array.isArray(value.required) || !isObject(value.properties)) return value;
  const inverted = invert(value);
  const isShorter = stringify(inverted.required).length < stringify(value.required).length;
  return isShorter && stringify(invert(inverted)) === stringify(value) ? inverted : value;
}

/** Splits an object into the text of a function and its arguments. Types and the start of a `$ref` go in the text. */
function shapeOf(value: Fields): { maker: string; args: unknown[] } {
  const args: unknown[] = [];
  const arg = (each: unknown): string => `a${args.push(each)}`;
  const fields = Object.entries(value).map(([key, each]) => {
    if (typeof each !== "string" || !["type", "in", "$ref"].includes(key)) return `${stringify(key)}:${arg(each)}`;
    const end = each.lastIndexOf("/") + 1;
    return `${key}:${end === 0 ? stringify(each) : `${stringify(each.slice(0, end))}+${arg(each.slice(end))}`}`;
  });
  return { maker: `(${args.map((_, at) => `a${at + 1}`).join()})=>({${fields.join()}})`, args };
}

/** Returns statements that declare `document`. */
function statementsOf(document: unknown): string {
  const counts = new Map<string, number>();
  const add = (text: string): number => counts.set(text, (counts.get(text) ?? 0) + 1).get(text)!;
  const count = (value: unknown): void => {
    if (!isObject(value) || add(stringify(value)) > 1) return;
    if (!Array.isArray(value)) add(shapeOf(value).maker);
    Object.values(value).forEach(count);
  };
  count(document);
  const isCommon = (text: string): boolean => (counts.get(text) ?? 0) >= REPEATS_MIN;
  const names = new Map<string, string>();
  const named = (code: string): string => names.get(code) ?? names.set(code, `_${names.size}`).get(code)!;
  const writeObject = (value: Fields): string => {
    const { maker, args } = shapeOf(value);
    if (isCommon(maker)) return `${named(maker)}(${args.map(write).join()})`;
    const fields = Object.entries(value).map(([key, each]) => `${stringify(key)}:${write(each)}`);
    return `{${fields.join()}}`;
  };
  const write = (value: unknown): string => {
    if (!isObject(value)) return stringify(value);
    const short = shorter(value);
    const plain = Array.isArray(value) ? `[${value.map(write).join()}]` : writeObject(short);
    const code = short === value ? plain : `${named(INVERT)}(${plain})`;
    return isCommon(stringify(value)) ? named(code) : code;
  };
  const whole = write(document);
  return `${Array.from(names, ([code, name]) => `const ${name}=${code};`).join("")}const document=${whole};`;
}

/** Returns a module whose default export equals the document. @throws Error if it would differ. */
function moduleOf(text: string): string {
  const document = JSON.parse(text) as { paths: Record<string, Record<string, Fields>> };
  const expected = stringify(document);
  for (const [path, operations] of Object.entries(document.paths))
    for (const [method, operation] of Object.entries(operations))
      for (const name of Object.keys(namesOf(path, method))) delete operation[name];
  const code = `${statementsOf(document)}
    for(const [path,all] of Object.entries(document.paths))
      for(const method in all)all[method]={...(${NAMES})(path,method),...all[method]};`;
  if (stringify(runInNewContext(`${code}document`)) !== expected)
    throw new Error("scripts/shared-json.ts cannot rebuild openapi.json: update its rule for the names of operations");
  return `${code}export default document;`;
}

/** Applies `moduleOf` to openapi.json. */
export const sharedJson: Plugin = {
  name: "shared-json",
  setup: (bundle) =>
    bundle.onLoad({ filter: /openapi\.json$/ }, ({ path }) => ({
      contents: moduleOf(readFileSync(path, "utf8")),
      loader: "js",
    })),
};
