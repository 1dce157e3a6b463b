// docs/reference/client.md: the exports of the entry points for applications, from their types and doc comments.
// client-tasks.ts says which section each one goes in.
import * as ts from "typescript/ast";
import { SHARED, type Task, TASKS } from "./client-tasks.ts";
import { type Declared, exportsOf, type Named, resolve } from "./declarations.ts";
import { code, codeList, page, plain, table } from "./markdown.ts";

/** The import path, source and contents of each entry point. */
const ENTRIES: readonly (readonly [string, string, string])[] = [
  ["proconsul/client", "src/client/index.ts", "The client for applications."],
  [
    "proconsul/client/admin",
    "src/client/admin.ts",
    "All of `proconsul/client`, plus the operator APIs and semaphores.",
  ],
  [
    "proconsul/client/routing",
    "src/client/routing/index.ts",
    "All of `proconsul/client`, with a client that obeys routes and splits.",
  ],
  [
    "proconsul/hono",
    "runtimes/hono/index.ts",
    "Middleware that sets `c.var.consul`, a rate limiter, a proxy to a service, and an agent's API.",
  ],
  [
    "proconsul/unstorage-driver",
    "runtimes/adapters/unstorage-driver.ts",
    "A driver for unstorage, Nitro and Nuxt. `unstorageDriver` is its default export.",
  ],
  ["proconsul/better-auth", "runtimes/adapters/better-auth.ts", "Secondary storage for Better Auth."],
  [
    "proconsul/astro-sessions",
    "runtimes/adapters/astro-sessions.ts",
    "A session driver for Astro. `astroSessions` is its default export.",
  ],
  ["proconsul/testing", "runtimes/testing/index.ts", "A real agent for an application's tests."],
];

/** The import path of most names, which the page states once. */
const MAIN_ENTRY = ENTRIES[0]![0];

/** Types in the signatures of `Transport` that only the client itself passes. They would bring in all its internals. */
const INTERNAL_TYPES = ["Queue", "Carrier", "ReplicaReadOptions"];

/** A name on the page. */
interface Item extends Declared {
  /** The first entry point that exports it. A type that only appears in signatures has none. */
  importPath?: string;
}

/** Source text on one line, without comments and modifiers. */
const oneLine = (source: string): string =>
  source
    .replaceAll(/\/\*\*[^]*?\*\//g, "")
    .replaceAll(/\s+/g, " ")
    .replaceAll(
      /^ ?((export|default|declare|override|async|readonly) )*|;? ?$|(?<=[(<]) |,? (?=[)>](?!=))|;(?= \})/g,
      "",
    );

/** The doc comment as Markdown. */
function docOf(node: ts.Node): string {
  const comment = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)?.getText() ?? "";
  const text = comment
    // The text starts with any line comments above it.
    .replace(/^[^]*?\/\*\*/, "")
    .replaceAll(/\*\/$|^ *\*(?!\/)/gm, "")
    .replaceAll(/\s+/g, " ")
    .trim()
    .replaceAll(/@param (\w+)/g, "`$1`:")
    .replace(/@throws (.*?)\.?$/, "Throws $1.");
  // Every second part is code, which needs no escaping.
  return text
    .split("`")
    .map((part, at) => (at % 2 === 0 ? plain(part) : part))
    .join("`");
}

/** A parameter as its caller sees it: optional instead of defaulted, and never destructured. */
function parameterOf({ name, type, dotDotDotToken, questionToken, initializer }: ts.ParameterDeclaration): string {
  const label = ts.isIdentifier(name) ? name.text : "options";
  return `${dotDotDotToken ? "..." : ""}${label}${questionToken || initializer ? "?" : ""}: ${type?.getText()}`;
}

/** A declaration without its body. Its value is shown only if it has no type. */
function signatureOf(node: ts.Node): string {
  const { text } = node.getSourceFile();
  const { body, initializer, type, parameters } = node as Partial<ts.FunctionDeclaration & { initializer: ts.Node }>;
  const end = (body ?? (type && initializer))?.getStart() ?? node.getEnd();
  const source = parameters
    ? text.slice(node.getStart(), parameters.pos) +
      parameters.map(parameterOf).join(", ") +
      text.slice(parameters.end, end)
    : text.slice(node.getStart(), end);
  return `${ts.isVariableDeclaration(node) ? "const " : ""}${oneLine(source).replace(/ =$/, "")}`;
}

const hasMembers = (node?: ts.Node): node is ts.InterfaceDeclaration | ts.ClassDeclaration =>
  node !== undefined && (ts.isInterfaceDeclaration(node) || ts.isClassDeclaration(node));

function isPrivate(member: ts.Node): boolean {
  const { name } = member as Partial<Named>;
  return name !== undefined && ts.isPrivateIdentifier(name);
}

/** A type's public members, and the bases to name. A base that the page does not list adds its members instead. */
function shapeOf(
  node: ts.InterfaceDeclaration | ts.ClassDeclaration,
  listed: ReadonlySet<ts.Node>,
): { bases: string[]; members: ts.Node[] } {
  const bases: string[] = [];
  const members: ts.Node[] = [...node.members].filter((member) => !isPrivate(member));
  for (const base of node.heritageClauses?.flatMap(({ types }) => [...types]) ?? []) {
    const [found] = resolve(node.getSourceFile(), base.getText());
    if (hasMembers(found) && !listed.has(found)) {
      const inherited = shapeOf(found, listed);
      bases.push(...inherited.bases);
      members.push(...inherited.members);
    } else bases.push(hasMembers(found) ? found.name!.text : oneLine(base.getText()));
  }
  return { bases, members };
}

function originOf(importPath: string | undefined): string {
  if (importPath === undefined) return "Not exported.";
  return importPath === MAIN_ENTRY ? "" : `From ${code(importPath)}.`;
}

function blocksOf({ name, nodes, importPath }: Item, listed: ReadonlySet<ts.Node>): string[] {
  const [node] = nodes;
  const origin = originOf(importPath);
  if (!hasMembers(node)) {
    // Callers cannot use the implementation of an overloaded function.
    const shown = nodes.length > 1 && ts.isFunctionDeclaration(node!) ? nodes.slice(0, -1) : nodes;
    return [`### ${name}`, origin, ...shown.flatMap((each) => [`\`\`\`ts\n${signatureOf(each)}\n\`\`\``, docOf(each)])];
  }
  const { bases, members } = shapeOf(node, listed);
  const parameters = node.typeParameters?.map((each) => each.getText()).join(", ");
  const rows = members.map((member) => [code(signatureOf(member)), docOf(member)]);
  return [
    `### ${name}${parameters ? plain(`<${parameters}>`) : ""}`,
    origin,
    [docOf(node), bases.length > 0 ? `Extends ${bases.map(code).join(", ")}.` : ""].join(" ").trim(),
    rows.some(([, doc]) => doc !== "") ? table(["member", "meaning"], rows) : rows.map(([text]) => text).join(", "),
  ];
}

const isValue = ({ nodes: [node] }: Declared): boolean =>
  ts.isFunctionDeclaration(node!) || ts.isVariableDeclaration(node!);

/** The types that the signatures of `roots` name, directly or through other types. It does not enter those in `known`. */
function typesNamedBy(roots: Iterable<ts.Node>, known: Iterable<ts.Node>): Declared[] {
  const pending = new Set(roots);
  const seen = new Set([...pending, ...known]);
  const found: Declared[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isBlock(node) || (ts.isClassElement(node) && isPrivate(node))) return;
    const written = ts.isTypeReferenceNode(node) ? node.typeName.getText() : "";
    // A base, and members that were added, are listed with their interface.
    const isBase = ts.isHeritageClause(node.parent);
    const name = isBase ? "" : written;
    if (isBase && written === "Added") {
      for (const added of resolve(
        node.getSourceFile(),
        (node as ts.TypeReferenceNode).typeArguments![0]!.getText().replace(/<.*/, ""),
      ))
        visit(added);
      return;
    }
    // The fields of all config entries would fill the page.
    if (name === "EntryOfKind") return;
    if (INTERNAL_TYPES.includes(name)) return;
    const nodes = resolve(node.getSourceFile(), name).filter((each) => !seen.has(each));
    if (nodes.length > 0) found.push({ name, nodes });
    for (const each of nodes) {
      seen.add(each);
      pending.add(each);
    }
    node.forEachChild(visit);
  };
  // The loop also reaches what `visit` adds.
  for (const node of pending) visit(node);
  return found;
}

const nodesOf = (items: readonly Item[]): ts.Node[] => items.flatMap(({ nodes }) => nodes);

/** The exports of all entry points. What an entry point exports again is listed once. */
function allExports(): Item[] {
  const items: Item[] = [];
  for (const [importPath, path] of ENTRIES) {
    const listed = new Set(nodesOf(items));
    for (const declared of exportsOf(path))
      if (!declared.nodes.some((node) => listed.has(node))) items.push({ ...declared, importPath });
  }
  return items;
}

/**
 * Puts each item in exactly one section: that of the task that names it, or else of the task that owns its file, or else
 * of the only task whose signatures use it, or else the shared one. @throws Error if a task names what does not exist
 */
function sectionsOf(items: readonly Item[]): Map<Task, Item[]> {
  const tasks = new Map<Item, Task>();
  for (const task of TASKS)
    for (const name of task.first) {
      // Only the first of a name: each of the three clients has its own `createClient`.
      const item = items.find((each) => each.name === name);
      if (item === undefined) throw new Error(`client-tasks.ts: "${task.title}" names ${name}, which does not exist`);
      tasks.set(item, task);
    }
  for (const item of items) {
    const owner = TASKS.find(({ files }) => files?.test(item.nodes[0]!.getSourceFile().fileName));
    if (owner !== undefined && !tasks.has(item)) tasks.set(item, owner);
  }
  const placed = [...tasks.keys()];
  // `Client`, in the first task, has a member for nearly every other task, so what it names says nothing.
  const uses = TASKS.slice(1).map((task) => {
    const own = placed.filter((item) => tasks.get(item) === task);
    return { task, used: new Set(nodesOf(typesNamedBy(nodesOf(own), nodesOf(placed)))) };
  });
  const onlyUserOf = ({ nodes: [node] }: Item): Task | undefined => {
    const users = uses.filter(({ used }) => used.has(node!));
    return users.length === 1 ? users[0]!.task : undefined;
  };
  const taskOf = (item: Item): Task => tasks.get(item) ?? onlyUserOf(item) ?? SHARED;
  return new Map([...TASKS, SHARED].map((task) => [task, items.filter((item) => taskOf(item) === task)]));
}

/** Orders a section: its client, its main names, other functions and constants, other types, and unexported types. */
function inReadingOrder({ first }: Task, items: readonly Item[]): Item[] {
  const rankOf = (item: Item): number => {
    if (item.name === "createClient") return -2;
    if (item.name === "Client") return -1;
    if (first.includes(item.name)) return first.indexOf(item.name);
    if (item.importPath === undefined) return first.length + 2;
    return first.length + (isValue(item) ? 0 : 1);
  };
  return items.toSorted((a, b) => rankOf(a) - rankOf(b) || a.name.localeCompare(b.name, "en"));
}

const linkTo = ({ title }: Task): string => `[${title}](#${title.toLowerCase().replaceAll(" ", "-")})`;

/** Renders the page, with one section for each task. */
export function clientPage(): string {
  const exports = allExports();
  const items: Item[] = [...exports, ...typesNamedBy(nodesOf(exports), [])];
  const listed = new Set(nodesOf(items));
  const sections = [...sectionsOf(items)];
  const text = page(
    "Client reference",
    "[The client's guide](../client.md) shows how these fit together. Fields with capital letters are those of [the HTTP API](http.md).",
    table(
      ["task", "where to start"],
      sections.map(([task]) => [linkTo(task), task.summary]),
    ),
    `A name comes from ${code(MAIN_ENTRY)} unless it says otherwise. The internal types ${codeList(INTERNAL_TYPES)} are left out.`,
    table(
      ["import path", "what it has"],
      ENTRIES.map(([importPath, , summary]) => [code(importPath), summary]),
    ),
    ...sections.flatMap(([task, all]) => [
      `## ${task.title}`,
      ...inReadingOrder(task, all).flatMap((item) => blocksOf(item, listed)),
    ]),
  );
  // A type may be exported under another name than its own.
  return items.reduce((renamed, { name, nodes: [node] }) => {
    const own = (node as Named).name.getText();
    return own === name ? renamed : renamed.replaceAll(new RegExp(`\\b${own}\\b`, "g"), name);
  }, text);
}
