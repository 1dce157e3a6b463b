// Lets options be undefined in the package's types. The sources are checked without `exactOptionalPropertyTypes`, so each
// optional member may be undefined there. A program with that flag must be told so. Replies keep their exact types.
import ts from "typescript";

/** The types that programs give to the client, besides options. */
const CLIENT_INPUTS =
  /(?:Filters|Input|Request|\w[Rr]egistration|^RegisteredService|^CheckDefinition|^CatalogCheck|^AclLogin)$/;

/** Adds `| undefined` to the optional members of options. @param path the source's, from the root */
export function allowUndefinedOptions(path: string, declarations: string): string {
  const isClient = /^src[/\\]client[/\\]/.test(path);
  if (!isClient && !declarations.includes("Options")) return declarations;
  const file = ts.createSourceFile(path, declarations, ts.ScriptTarget.Latest, true);

  const holdsInput = (node: ts.Node): boolean =>
    ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
      ? node.name.text.endsWith("Options") || (isClient && CLIENT_INPUTS.test(node.name.text))
      : isClient && ts.isParameter(node);

  const insertions: [at: number, text: string][] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isTypeElement(node) && node.questionToken && ts.findAncestor(node, holdsInput))
      insertions.push(...insertionsFor(node));
    ts.forEachChild(node, visit);
  };
  visit(file);
  return insertions
    .sort(([a], [b]) => b - a)
    .reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), declarations);
}

function insertionsFor(member: ts.TypeElement): [at: number, text: string][] {
  // It stays a method, because a function's parameters are compared more strictly.
  if (ts.isMethodSignature(member))
    return [
      [member.questionToken!.end, ": { method"],
      [member.type!.end, ' }["method"] | undefined'],
    ];
  const type = (member as ts.PropertySignature).type!;
  if (ts.isFunctionTypeNode(type))
    return [
      [type.getStart(), "("],
      [type.end, ") | undefined"],
    ];
  return type.getText().endsWith("undefined") ? [] : [[type.end, " | undefined"]];
}
