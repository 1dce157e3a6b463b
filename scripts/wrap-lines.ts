// Breaks minified JavaScript into lines, and changes nothing else. esbuild could do it, but gives a longer name to each
// variable that shadows another.
import ts from "typescript";

/** Starts a new line before a statement or an item of a list, once the present line has `chars` characters. */
export function wrapLines(code: string, chars: number): string {
  const lines: string[] = [];
  let lineStart = 0;
  const visit = (node: ts.Node): void => {
    // After one of these, a line break never ends a statement.
    if (node.pos - lineStart >= chars && ",;{".includes(code[node.pos - 1]!) && !ts.isTemplateLiteralToken(node)) {
      lines.push(code.slice(lineStart, node.pos));
      lineStart = node.pos;
    }
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile("code.js", code, ts.ScriptTarget.Latest));
  return [...lines, code.slice(lineStart)].join("\n");
}
