// Loads the conformance scenarios (the requests) and recordings (a real Consul's answers), with one file per area. The
// recordings and differences.md refer to a step by its id, such as "scenario / 3. GET /v1/kv/a".
import { readFileSync, readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** A request (`http`), DNS question (`dns`) or command line (`cli`), with rules for comparing its result. */
export interface Step {
  /** "PUT /v1/kv/a"; `{{name}}` stands for a saved value here and in bodies, headers, files and command lines. */
  http?: string;
  /** Sent as it is when text, as JSON otherwise. */
  body?: unknown;
  headers?: Record<string, string>;
  /** "SRV web.service.consul" */
  dns?: string;
  /** The UDP payload size that the question advertises. */
  edns?: number;
  norecurse?: boolean;
  /** The arguments after the program's name, quoted as in a shell. */
  cli?: string;
  stdin?: string;
  /** Files to create before the command runs, by name. */
  files?: Record<string, string>;
  env?: Record<string, string>;
  /** The command's time limit, in milliseconds. */
  limit?: number;

  /** Milliseconds to wait before the step. */
  wait?: number;
  /** Retries until `status`, or a path in the body, has the given value. */
  until?: Record<string, unknown>;
  /** Saves values by name: from a path in the body, from "header:<name>", or from a pattern's first group. */
  save?: Record<string, string | RegExp>;
  /** Marks a setup step, which is compared only if it has a recording. */
  setup?: boolean;

  /** Paths in the body that are not compared; `*` is every key. */
  ignore?: string[];
  ignoreHeaders?: string[];
  /** Ignores the order of the body, of the list at this path in the body, or of the output lines. */
  unordered?: boolean | string;
  /** Only the types of values are compared. */
  shape?: boolean;
  statusOnly?: boolean;
  /** For DNS: `countOnly` compares only the number of records, and `answersOnly` ignores additional records. */
  countOnly?: boolean;
  answersOnly?: boolean;
  /** For commands: `codeOnly` compares only the exit code, and `anyErr` ignores stderr. */
  codeOnly?: boolean;
  anyErr?: boolean;
}

export interface Scenario {
  name: string;
  steps: Step[];
}

export interface Area {
  name: string;
  /** How its agent is configured. */
  agent: { config?: Record<string, unknown>; args?: string[]; node?: string; dc?: string; token?: string };
  vars: Record<string, string>;
  scenarios: Scenario[];
  /** The recorded answers, by step id. */
  golden: Map<string, unknown>;
}

const here = new URL("./", import.meta.url);

/** The names of all areas, sorted. */
export function areaNames(): string[] {
  return readdirSync(fileURLToPath(new URL("scenarios/", here)))
    .filter((name) => name.endsWith(".mjs"))
    .map((name) => name.slice(0, -".mjs".length))
    .sort();
}

/** Reads an area's scenarios and recordings. @throws when there is none of that name. */
export async function loadArea(name: string): Promise<Area> {
  const url = new URL(`scenarios/${name}.mjs`, here).href;
  const { default: given } = (await import(url)) as { default: Partial<Area> & Pick<Area, "scenarios"> };
  const golden = JSON.parse(readFileSync(new URL(`golden/${name}.json`, here), "utf8")) as Record<string, unknown>;
  return {
    name,
    agent: given.agent ?? {},
    vars: given.vars ?? {},
    scenarios: given.scenarios,
    golden: new Map(Object.entries(golden)),
  };
}

/** The step's id within its area. @param at its place in the scenario, from 0. */
export function stepId(scenario: Scenario, step: Step, at: number): string {
  const asked = step.http ?? (step.dns === undefined ? `$ ${step.cli ?? ""}` : `DNS ${step.dns}`);
  return `${scenario.name} / ${at + 1}. ${asked}`;
}

/** Splits a command line into arguments. Supports single quotes, and double quotes with escapes. */
export function wordsOf(line: string): string[] {
  const words: string[] = [];
  for (const [, double, single, plain] of line.matchAll(/"((?:\\.|[^"\\])*)"|'([^']*)'|(\S+)/g))
    words.push(double?.replaceAll(/\\(.)/g, "$1") ?? single ?? (plain as string));
  return words;
}
