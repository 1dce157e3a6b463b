// The linter's rules for all code. `.oxlintrc.json` loads them as the plugin "style".

/** The fields of an ESTree node that the rules read. */
interface Syntax {
  type: string;
  id?: Syntax;
  init?: Syntax | null;
  expression?: Syntax;
  elements?: readonly (Syntax | null)[];
}

interface Context {
  report(problem: { node: Syntax; message: string }): void;
}

/** The expression without `as` and `satisfies`. */
const withoutTypes = (node: Syntax): Syntax =>
  /^TS(?:As|Satisfies)Expression$/.test(node.type) ? withoutTypes(node.expression!) : node;

/** Refuses `const [a, b] = [1, 2]`, where a reader has to count to find a name's value. */
function noPackedDeclaration(context: Context): object {
  return {
    VariableDeclarator(node: Syntax) {
      if (node.id?.type !== "ArrayPattern" || !node.init) return;
      const { type, elements } = withoutTypes(node.init);
      // With a spread, it takes items from an iterable, which is what destructuring is for.
      if (type !== "ArrayExpression" || elements!.some((element) => element?.type === "SpreadElement")) return;
      context.report({ node, message: "Declare each variable in a statement of its own." });
    },
  };
}

const plugin: object = { meta: { name: "style" }, rules: { "no-packed-declaration": { create: noPackedDeclaration } } };

export default plugin;
