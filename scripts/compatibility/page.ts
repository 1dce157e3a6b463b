// The generated part of docs/compatibility.md. It looks up everything that Consul has in the product's own tables.
import { readFileSync } from "node:fs";
import { loadCommands } from "../../src/cli/command-table.ts";
import { cliFeatures } from "../../src/features/commands.ts";
import { decodeCheckDefinition } from "../../src/config/definitions/check-definition.ts";
import { checkRegistration } from "../../src/agent/local/registration.ts";
import { configKeys } from "../../src/config/schema.ts";
import { whyUnused } from "../../src/config/unused-key-reasons.ts";
import { codeList, table } from "../reference/markdown.ts";
import { isServed, routeFor } from "../reference/served-routes.ts";
import { CHECKS, COMMANDS, KEY_COUNT, list, OTHER_KEYS, ROUTES } from "./consul.ts";
import { CHECK_NOTES, COMMAND_NOTES, KEY_NOTES, type Notes, ROUTE_NOTES } from "./notes.ts";

const commandTable = await loadCommands(cliFeatures.commands);

const STATUSES = ["works", "differs", "not here"] as const;

interface Item {
  name: string;
  status: (typeof STATUSES)[number];
  note: string;
}

const GENERATED = /(?<=<!-- Generated .*-->\n)[^]*(?=<!-- End )/;

/** Renders the page. @throws Error if something is missing without a reason, or if a note applies to nothing. */
export function compatibilityPage(): string {
  const kinds = Object.entries({
    Routes: classify(routes(), ROUTE_NOTES),
    Commands: classify(
      COMMANDS.map((name) => [name, hasCommand(name)]),
      COMMAND_NOTES,
    ),
    Checks: classify(
      Object.entries(CHECKS).map(([name, fields]) => [name, hasCheck(fields)]),
      CHECK_NOTES,
    ),
    "Configuration keys": classify(keys(), KEY_NOTES, whyUnused),
  });
  const counts = kinds.map(([title, items]) => [
    `[${title}](#${title.toLowerCase().replace(" ", "-")})`,
    String(items.length),
    ...STATUSES.map((status) => String(items.filter((item) => item.status === status).length)),
  ]);
  const blocks = [
    table(["", "in Consul", ...STATUSES], counts),
    ...kinds.flatMap(([title, items]) => section(title, items)),
  ];
  const page = readFileSync(new URL("../../docs/compatibility.md", import.meta.url), "utf8");
  if (!GENERATED.test(page)) throw new Error("Restore the comments around the generated part of docs/compatibility.md");
  return page.replace(GENERATED, () => `\n${blocks.filter((block) => block !== "").join("\n\n")}\n\n`);
}

type Found = readonly [name: string, isHere: boolean];

const matches = (pattern: string, name: string): boolean =>
  new RegExp(`^${pattern.replaceAll(".", "\\.").replaceAll("*", ".*")}$`).test(name);

function routes(): Found[] {
  return Object.entries(ROUTES).flatMap(([method, paths]) =>
    paths.map((path): Found => {
      const route = routeFor(method, path.startsWith("/") ? path : `/v1/${path}`);
      return [`${method} ${path}`, route !== undefined && isServed(route)];
    }),
  );
}

const hasCommand = (name: string): boolean =>
  commandTable.some((command) => command.name === name && command.run !== undefined && !command.hidden);

function hasCheck(fields: object): boolean {
  try {
    checkRegistration(decodeCheckDefinition({ Name: "check", ...fields }, { source: "http" }));
    return true;
  } catch {
    return false;
  }
}

function keys(): Found[] {
  const found = [...configKeys.values()]
    .filter(({ support }) => support === "supported" || support === "accepted")
    .filter(({ path }) => !OTHER_KEYS.some((pattern) => matches(pattern, path)));
  if (found.length !== KEY_COUNT)
    throw new Error(
      `${found.length} keys count as Consul's, not ${KEY_COUNT}: update OTHER_KEYS in scripts/compatibility/consul.ts`,
    );
  return found.map(({ path, support }) => [path, support === "supported"]);
}

function classify(found: Found[], notes: Notes, whyMissing?: (name: string) => string | undefined): Item[] {
  const unused = new Set(Object.values(notes).flatMap(Object.keys).flatMap(list));
  const noteIn = (group: Record<string, string> | undefined, name: string): string | undefined =>
    Object.entries(group ?? {}).find(([patterns]) => {
      const pattern = list(patterns).find((each) => matches(each, name));
      unused.delete(pattern ?? "");
      return pattern !== undefined;
    })?.[1];
  const items = found.map(([name, isHere]): Item => {
    const reason = isHere ? noteIn(notes.placeholders, name) : (noteIn(notes.missing, name) ?? whyMissing?.(name));
    if (reason !== undefined) return { name, status: "not here", note: reason };
    if (!isHere) throw new Error(`Say in scripts/compatibility/notes.ts why ${name} is missing`);
    const note = noteIn(notes.differs, name) ?? "";
    return { name, status: note === "" ? "works" : "differs", note };
  });
  if (unused.size > 0) throw new Error(`Remove ${[...unused].join(", ")} from scripts/compatibility/notes.ts`);
  return items;
}

function section(title: string, items: Item[]): string[] {
  const names = (note: string): string[] => items.filter((item) => item.note === note).map(({ name }) => name);
  const tableOf = (status: Item["status"], heading: string): string => {
    const notes = new Set(items.filter((item) => item.status === status).map(({ note }) => note));
    return table(
      [status, heading],
      Array.from(notes, (note) => [codeList(names(note)), note]),
    );
  };
  return [`### ${title}`, tableOf("not here", "why"), tableOf("differs", "how")];
}
