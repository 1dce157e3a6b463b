// Reads the keys and ACL policies in a stack's folder. A file holds a key's value or a policy's rules. A labelled
// block, such as `key "name" { flags = 1 }`, holds what a file cannot say.
import { parsePolicy } from "../../../acl/policy.ts";
import { kvKeyProblem } from "../../../http/routes/kv.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { utf8 } from "../../../util/bytes.ts";
import { bool, list, object, raw, string, uint64 } from "../../../util/decode-json.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { finish } from "../../../util/interruptible-work.ts";
import { quote } from "../../../util/quote.ts";
import { checkRules } from "../../page/access/check-rules.ts";
import { type FilePlace, RESERVED_PREFIX } from "../types.ts";
import { fieldsAt, nameAt, type Refusals, spotOf } from "./fields.ts";
import { STRUCTURED } from "./file-names.ts";
import { valueOfFile } from "./file-values.ts";
import type { Draft, Layer } from "./layer.ts";
import { warnOfIgnored } from "./policy-warnings.ts";
import { expectedNames } from "./problems.ts";
import { FromEnv, isData, lineIn, marked, type Spot, textOf, variableAt } from "./source.ts";
import type { FoundFile } from "./walk.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a folder cannot set it" }>;

const keyBlock = object({ value: string, base64: string, from_env: raw, flags: uint64, seed: bool, ttl: raw });
const KEY_REFUSALS: Refusals = new Map([
  ["ttl", 'a folder cannot give a key a TTL: write such a key with "proconsul kv put -ttl"'],
]);
const policyFields = { Rules: string, Description: string, Datacenters: list(string) };
const policyBlock = object(policyFields);
const namedPolicy = object({ Name: string, ...policyFields });

function keyFault(name: string): string | null {
  if (name === "") return "a key needs a name";
  if (!name.isWellFormed()) return "a key's name must be valid Unicode";
  if (name.startsWith(RESERVED_PREFIX)) return `stacks list what they own below ${RESERVED_PREFIX}: use another name`;
  return kvKeyProblem(name);
}

function addKey(layer: Layer, name: string, Value: unknown, place: FilePlace): void {
  const fault = keyFault(name);
  if (fault !== null) layer.problems.add(place, `key ${quote(name)}: ${fault}`);
  layer.add({ kind: "key", name, body: { Value }, place });
}

/** Reads a file below `keys`. */
export function readKeyFile(layer: Layer, { path, name, bytes }: FoundFile): void {
  let value = "";
  try {
    value = valueOfFile(bytes).toBase64();
  } catch (error) {
    const message = messageOf(error);
    layer.problems.add({ path, line: lineIn(message) }, `${message}, or give the key as base64 in keys.hcl`);
  }
  addKey(layer, name, value, { path, line: 0 });
}

/** Reads a key's block, or only its value. */
export function readKey(layer: Layer, name: string, given: Spot): void {
  const copy = marked(given);
  const spot = given.holding(isData(copy) ? copy : { value: copy });
  const before = layer.problems.count;
  const { value, base64, from_env: variable, flags, seed } = fieldsAt(spot, keyBlock, KEY_REFUSALS);
  const { place } = spot;
  const body = flags ? { Flags: typeof flags === "bigint" && flags < 2 ** 53 ? Number(flags) : flags } : {};
  if (!layer.add({ kind: "key", name, body, place, ...(seed === true && { isSeed: true }) }, layer.marks)) return;
  const sources = [value, base64, variable].filter((each) => each !== undefined);
  if (sources.length > 1) spot.refuse("expected only one of value, base64 and from_env");
  if (variable !== undefined) addKey(layer, name, variableAt(spotOf(spot, "from_env")), place);
  else if (base64 !== undefined) addKey(layer, name, canonical(spotOf(spot, "base64")), place);
  else if (value !== undefined)
    addKey(layer, name, value instanceof FromEnv ? value : utf8(value as string).toBase64(), place);
  // The value may be what was wrong. That it is then missing is no second problem.
  else if (layer.problems.count > before) layer.marks.delete(`key ${name}`);
}

function canonical(spot: Spot): string | undefined {
  if (typeof spot.value !== "string") return spot.refuse("cannot come from the environment: use from_env for the key");
  try {
    return decodeBase64(spot.value.replace(/\s/g, "")).toBase64();
  } catch (error) {
    return spot.refuse(`expected base64 with padding: ${messageOf(error)}`);
  }
}

function addPolicy(layer: Layer, name: string, Rules: unknown, place: FilePlace): void {
  if (!/^[\w-]{1,128}$/.test(name))
    layer.problems.add(place, `policy ${quote(name)}: expected a name of at most 128 letters, digits, "-" and "_"`);
  try {
    if (typeof Rules === "string") {
      parsePolicy(Rules, { isNew: true });
      warnOfIgnored(Rules, name, place, layer.problems);
    }
  } catch (error) {
    const line = place.line || (finish(checkRules(Rules as string)).Problem?.Line ?? 0);
    layer.problems.add({ path: place.path, line }, `policy ${quote(name)}: ${messageOf(error)}`);
  }
  layer.add({ kind: "policy", name, body: { Rules }, place });
}

/** The name that a file gives to its record. */
export const nameOfFile = ({ name }: FoundFile): string =>
  name.slice(name.lastIndexOf("/") + 1).replace(STRUCTURED, "");

/** Reads a file below `acl/policies`. */
export function readPolicyFile(layer: Layer, file: FoundFile): void {
  const place = { path: file.path, line: 0 };
  if (!STRUCTURED.test(file.name)) layer.problems.add(place, "expected a file whose name ends in .hcl or .json");
  else addPolicy(layer, nameOfFile(file), textOf(file, layer.problems) ?? "", place);
}

function addPolicyBlock(layer: Layer, name: string, { Rules, ...body }: Draft["body"], place: FilePlace): void {
  if (layer.add({ kind: "policy", name, body, place }, layer.marks) && Rules !== undefined)
    addPolicy(layer, name, Rules, place);
}

/** Reads a policy's block. */
export function readPolicyBlock(layer: Layer, name: string, spot: Spot): void {
  addPolicyBlock(layer, name, fieldsAt(spot.holding(marked(spot)), policyBlock), spot.place);
}

/** Reads a policy that has its name in a field. */
export function readPolicy(layer: Layer, spot: Spot): void {
  const { Name, ...body } = fieldsAt(spot, namedPolicy);
  const name = nameAt(spot, "Name", Name);
  if (name !== null) addPolicyBlock(layer, name, body, spot.place);
}

/** The blocks `word "name" { }` of a file, which may have nothing else. */
export function labelled(file: Spot, word: string): [name: string, block: Spot][] {
  const form = `blocks such as ${word} "name" { … }`;
  if (!isData(file.value)) return file.expected(form) ?? [];
  return file.fields().flatMap(([key, blocks]) => {
    if (key.toLowerCase() !== word) return blocks.refuse(`unknown field; ${expectedNames(key, [word])}`) ?? [];
    return blocks.items().flatMap((labels) => {
      if (!isData(labels.value)) return labels.expected(form) ?? [];
      return labels.fields().flatMap(([name, block]) => {
        // Otherwise `key { value = "x" }` would define the key "value".
        if (!isData(block.value)) return block.expected(form) ?? [];
        return [[name, block.named(`${word} ${quote(name)}`)] satisfies [string, Spot]];
      });
    });
  });
}
