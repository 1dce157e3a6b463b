// Shortens the lists by which the package's chunks import each other.
import { posix } from "node:path";
import ts from "typescript";

/** A file that only other files of the same build import. */
const CHUNK = /^(?:chunk-)?[A-Z\d]{8}\.js$/;
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

type Edit = readonly [node: ts.Node, text: string];

/** An import or a re-export of another file of the build. */
interface Link {
  readonly node: ts.ImportDeclaration | ts.ExportDeclaration;
  readonly to: string;
}

const shortName = (at: number): string => LETTERS[at % LETTERS.length]! + (Math.floor(at / LETTERS.length) || "");

/** Takes and returns minified modules by their paths in dist/. */
export function withShortImports(files: ReadonlyMap<string, string>): Map<string, string> {
  const trees = new Map(
    [...files].map(([name, code]) => [name, ts.createSourceFile(name, code, ts.ScriptTarget.Latest)]),
  );
  const links = new Map([...trees].map(([name, tree]) => [name, linksOf(tree).filter(({ to }) => files.has(to))]));

  // A dynamic import, a namespace or a re-export needs the names as they are.
  const fixed = new Set([...files.values()].flatMap((code) => code.match(/(?<=import\(["`][./]+)[\w-]+\.js/g) ?? []));
  for (const { node, to } of [...links.values()].flat()) if (!isBare(node) && namesIn(node) === null) fixed.add(to);
  const exported = new Map<string, ts.ExportSpecifier[]>();
  for (const [name, tree] of trees) if (CHUNK.test(name) && !fixed.has(name)) exported.set(name, exportsOf(tree));

  const editsOf = (name: string): Edit[] => {
    const edits = (exported.get(name) ?? []).map((each, at): Edit => [
      each,
      `${(each.propertyName ?? each.name).text} as ${shortName(at)}`,
    ]);
    // esbuild lists every chunk that a file needs, even if another of its imports loads that chunk.
    const implied = new Set(links.get(name)!.flatMap(({ to }) => links.get(to)!.map((link) => link.to)));
    for (const each of implied) for (const { to } of links.get(each)!) implied.add(to);
    for (const { node, to } of links.get(name)!) {
      if (isBare(node) && implied.has(to)) edits.push([node, ""]);
      for (const each of namesIn(node) ?? []) {
        const at =
          exported.get(to)?.findIndex((given) => given.name.text === (each.propertyName ?? each.name).text) ?? -1;
        if (at >= 0) edits.push([each, `${shortName(at)} as ${each.name.text}`]);
      }
    }
    return edits;
  };
  return new Map([...trees].map(([name, tree]) => [name, edited(tree, editsOf(name))]));
}

function linksOf({ fileName, statements }: ts.SourceFile): Link[] {
  return statements.flatMap((node) => {
    if (!(ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) || node.moduleSpecifier === undefined)
      return [];
    return { node, to: posix.join(posix.dirname(fileName), (node.moduleSpecifier as ts.StringLiteral).text) };
  });
}

const isBare = (node: Link["node"]): boolean => ts.isImportDeclaration(node) && node.importClause === undefined;

/** The list of a plain `import { … }`, or null. */
function namesIn(node: Link["node"]): readonly ts.ImportSpecifier[] | null {
  const { name, namedBindings } = (ts.isImportDeclaration(node) && node.importClause) || {};
  return name === undefined && namedBindings !== undefined && ts.isNamedImports(namedBindings)
    ? namedBindings.elements
    : null;
}

const exportsOf = ({ statements }: ts.SourceFile): ts.ExportSpecifier[] =>
  statements
    .filter(ts.isExportDeclaration)
    .flatMap(({ exportClause }) =>
      exportClause !== undefined && ts.isNamedExports(exportClause) ? [...exportClause.elements] : [],
    );

function edited(tree: ts.SourceFile, edits: readonly Edit[]): string {
  let code = tree.text;
  for (const [node, text] of edits.toSorted(([a], [b]) => b.end - a.end))
    code = code.slice(0, node.getStart(tree)) + text + code.slice(node.end);
  return code;
}
