// Lets options be undefined in the package's types. The sources are checked without `exactOptionalPropertyTypes`, so each
// optional member may be undefined there. A program with that flag must be told so. Replies keep their exact types.
import * as ts from "typescript/ast";

/** The types that programs give to the client, besides options. */
const CLIENT_INPUTS =
  /(?:Filters|Input|Request|\w[Rr]egistration|^RegisteredService|^CheckDefinition|^CatalogCheck|^AclLogin)$/;

/** Adds `| undefined` to the optional members of options. @param path the source's, from the root */
export function allowUndefinedOptions(path: string, file: ts.SourceFile): string {
  const isClient = /^src[/\\]client[/\\]/.test(path);

  const holdsInput = (node: ts.Node): boolean =>
    ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
      ? node.name.text.endsWith("Options") || (isClient && CLIENT_INPUTS.test(node.name.text))
      : isClient && ts.isParameterDeclaration(node);

  const insertions: [at: number, text: string][] = [];
  const visit = (node: ts.Node): void => {
    if (isMember(node) && node.postfixToken && ts.findAncestor(node, holdsInput))
      insertions.push(...insertionsFor(node));
    node.forEachChild(visit);
  };
  visit(file);
  return insertions
    .sort(([a], [b]) => b - a)
    .reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), file.text);
}

type Member = ts.MethodSignatureDeclaration | ts.PropertySignatureDeclaration;

const isMember = (node: ts.Node): node is Member =>
  ts.isMethodSignatureDeclaration(node) || ts.isPropertySignatureDeclaration(node);

function insertionsFor(member: Member): [at: number, text: string][] {
  // It stays a method, because a function's parameters are compared more strictly.
  if (ts.isMethodSignatureDeclaration(member))
    return [
      [member.postfixToken!.end, ": { method"],
      [member.type!.end, ' }["method"] | undefined'],
    ];
  const type = member.type!;
  if (ts.isFunctionTypeNode(type))
    return [
      [type.getStart(), "("],
      [type.end, ") | undefined"],
    ];
  return type.getText().endsWith("undefined") ? [] : [[type.end, " | undefined"]];
}
