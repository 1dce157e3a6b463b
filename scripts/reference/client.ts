// docs/reference/client.md: the exports of the entry points for applications, from their types and doc comments.
import ts from "typescript";
import { type Declared, exportsOf, resolve } from "./declarations.ts";
import { code, page, plain, table } from "./markdown.ts";

/** The name, source and introduction of each entry point. */
const ENTRIES: readonly (readonly [string, string, string])[] = [
  ["proconsul/client", "src/client/index.ts", "The client for applications."],
  ["proconsul/client/admin", "src/client/admin.ts", "All of the above, with the operator APIs and semaphores."],
  [
    "proconsul/client/routing",
    "src/client/routing/index.ts",
    "All of `proconsul/client`, but it obeys routes and splits.",
  ],
  ["proconsul/hono", "runtimes/hono/index.ts", "Middleware that sets `c.var.consul`, and a proxy to a service."],
  [
    "proconsul/unstorage-driver",
    "runtimes/adapters/unstorage-driver.ts",
    "Its default export makes a driver for unstorage, Nitro and Nuxt.",
  ],
  ["proconsul/better-auth", "runtimes/adapters/better-auth.ts", "A secondary storage for Better Auth."],
  ["proconsul/testing", "runtimes/testing/index.ts", "A real agent for an application's tests."],
];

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
    .replaceAll(/^\/\*\*|\*\/$|^ *\*(?!\/)/gm, "")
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

/** A type's public members, and the bases to name. A base that is not exported adds its members instead. */
function shapeOf(
  node: ts.InterfaceDeclaration | ts.ClassDeclaration,
  exported: ReadonlySet<ts.Node>,
): { bases: string[]; members: ts.Node[] } {
  const bases: string[] = [];
  const members: ts.Node[] = [...node.members].filter(({ name }) => !name || !ts.isPrivateIdentifier(name));
  for (const base of node.heritageClauses?.flatMap(({ types }) => [...types]) ?? []) {
    const [found] = resolve(node.getSourceFile(), base.getText().replace(/^Added<(\w+).*>$/, "$1"));
    if (hasMembers(found) && !exported.has(found)) {
      const inherited = shapeOf(found, exported);
      bases.push(...inherited.bases);
      members.push(...inherited.members);
    } else bases.push(hasMembers(found) ? found.name!.text : oneLine(base.getText()));
  }
  return { bases, members };
}

function blocksOf({ name, nodes }: Declared, exported: ReadonlySet<ts.Node>): string[] {
  const [node] = nodes;
  if (!hasMembers(node)) {
    // Callers cannot use the implementation of an overloaded function.
    const shown = nodes.length > 1 && ts.isFunctionDeclaration(node!) ? nodes.slice(0, -1) : nodes;
    return [`### ${name}`, ...shown.flatMap((each) => [`\`\`\`ts\n${signatureOf(each)}\n\`\`\``, docOf(each)])];
  }
  const { bases, members } = shapeOf(node, exported);
  const parameters = node.typeParameters?.map((each) => each.getText()).join(", ");
  const rows = members.map((member) => [code(signatureOf(member)), docOf(member)]);
  return [
    `### ${name}${parameters ? plain(`<${parameters}>`) : ""}`,
    [docOf(node), bases.length > 0 ? `Extends ${bases.map(code).join(", ")}.` : ""].join(" ").trim(),
    rows.some(([, doc]) => doc !== "") ? table(["member", "meaning"], rows) : rows.map(([text]) => text).join(", "),
  ];
}

const isValue = ({ nodes: [node] }: Declared): boolean =>
  ts.isFunctionDeclaration(node!) || ts.isVariableDeclaration(node!);

/** The types that signatures name and no entry point exports. */
function unexported(exported: ReadonlySet<ts.Node>): Declared[] {
  const seen = new Set(exported);
  const found: Declared[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isBlock(node) || (ts.isPropertyDeclaration(node) && ts.isPrivateIdentifier(node.name))) return;
    const name = ts.isTypeReferenceNode(node) ? node.typeName.getText() : "";
    // Added members are listed with their interface.
    if (ts.isExpressionWithTypeArguments(node) && node.expression.getText() === "Added") {
      for (const added of resolve(node.getSourceFile(), node.typeArguments![0]!.getText().replace(/<.*/, "")))
        visit(added);
      return;
    }
    // The fields of all config entries would fill the page.
    if (name === "EntryOfKind") return;
    const nodes = resolve(node.getSourceFile(), name).filter((each) => !seen.has(each));
    if (nodes.length > 0) found.push({ name, nodes });
    for (const each of nodes) seen.add(each);
    ts.forEachChild(node, visit);
  };
  // The loop also reaches what `visit` adds.
  for (const node of seen) visit(node);
  return found;
}

/** Renders the page. In each entry point, functions and constants come before types. */
export function clientPage(): string {
  const exported = new Set<ts.Node>();
  const entries = ENTRIES.map(([title, path, summary]) => {
    // What an entry point exports again is described once.
    const all = exportsOf(path).filter(({ nodes }) => !nodes.some((node) => exported.has(node)));
    for (const node of all.flatMap(({ nodes }) => nodes)) exported.add(node);
    return { title, summary, all };
  });
  entries.push({
    title: "Other types",
    summary: "These appear above, but are not exported.",
    all: unexported(exported),
  });
  const text = page(
    "Client reference",
    "[The client's guide](../client.md) shows how these fit together. Fields with capital letters are those of [the HTTP API](http.md).",
    ...entries.flatMap(({ title, summary, all }) => [
      `## ${title}`,
      summary,
      ...all
        .toSorted((a, b) => Number(isValue(b)) - Number(isValue(a)) || a.name.localeCompare(b.name, "en"))
        .flatMap((each) => blocksOf(each, exported)),
    ]),
  );
  // A type may be exported under another name than its own.
  return entries
    .flatMap(({ all }) => all)
    .reduce((renamed, { name, nodes: [node] }) => {
      const own = (node as ts.NamedDeclaration).name!.getText();
      return own === name ? renamed : renamed.replaceAll(new RegExp(`\\b${own}\\b`, "g"), name);
    }, text);
}
