// Finds the declarations that an entry point exports. It follows imports by syntax alone, which is much faster than
// TypeScript's checker.
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as ts from "typescript/ast";
import { API } from "typescript/sync";

/** A name with its declarations. An overloaded function has several. */
export interface Declared {
  name: string;
  nodes: ts.Node[];
}

/** A declaration that has a name. */
export type Named = ts.Declaration & { name: ts.Node };

/** The compiler's process ends with this one. */
const typescript = new API();
const files = new Map<string, ts.SourceFile>();

const parsed = (path: string): ts.SourceFile =>
  files.getOrInsertComputed(path, () => typescript.createSourceFileFromFile(path).sourceFile);

/** The file that an import or export refers to. Packages are not followed. */
function sourceOf({ moduleSpecifier }: ts.ImportDeclaration | ts.ExportDeclaration): ts.SourceFile | undefined {
  if (moduleSpecifier === undefined || !ts.isStringLiteral(moduleSpecifier)) return undefined;
  const { text } = moduleSpecifier;
  return text.startsWith(".") ? parsed(join(dirname(moduleSpecifier.getSourceFile().fileName), text)) : undefined;
}

const declarationsIn = (file: ts.SourceFile): Named[] =>
  file.statements
    .flatMap((node): readonly ts.Node[] => (ts.isVariableStatement(node) ? node.declarationList.declarations : [node]))
    .filter((node): node is Named => (node as Named).name !== undefined);

/** The declarations of `name` as `file` sees it. Empty for a global, or a name from a package. */
export function resolve(file: ts.SourceFile, name: string): ts.Node[] {
  const own = declarationsIn(file).filter((node) => node.name.getText() === name);
  if (own.length > 0) return own;
  for (const node of file.statements) {
    if (!ts.isImportDeclaration(node) && !ts.isExportDeclaration(node)) continue;
    const names = ts.isImportDeclaration(node) ? node.importClause?.namedBindings : node.exportClause;
    const elements = names && (ts.isNamedImports(names) || ts.isNamedExports(names)) ? [...names.elements] : [];
    const found = elements.find((element) => element.name.text === name);
    const source = found && sourceOf(node);
    if (found && source) return resolve(source, (found.propertyName ?? found.name).text);
  }
  return [];
}

function exportsIn(file: ts.SourceFile): Declared[] {
  const names = declarationsIn(file)
    .filter((node) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Export)
    .map((node) => node.name.getText());
  const starred: Declared[] = [];
  for (const node of file.statements.filter(ts.isExportDeclaration)) {
    if (node.exportClause === undefined) starred.push(...exportsIn(sourceOf(node)!));
    else if (ts.isNamedExports(node.exportClause))
      names.push(...node.exportClause.elements.map(({ name }) => name.text));
  }
  const named = [...new Set(names)].map((name) => ({ name, nodes: resolve(file, name) }));
  return [...named, ...starred.filter(({ name }) => !names.includes(name))];
}

/** All exports of the file at this path in the repository. @throws Error if one has no declaration */
export function exportsOf(path: string): Declared[] {
  const all = exportsIn(parsed(fileURLToPath(new URL(`../../${path}`, import.meta.url))));
  const lost = all.find(({ nodes }) => nodes.length === 0);
  if (lost !== undefined) throw new Error(`${path}: found no declaration of ${lost.name}`);
  return all;
}
