// The linter's rules for how tests wait. `.oxlintrc.json` loads them as the plugin "tests".

/** The fields of an ESTree node that the rules read. */
interface Syntax {
  type: string;
  parent: Syntax | null;
  name?: string;
  callee?: Syntax;
  imported?: Syntax;
  local?: Syntax;
}

interface Context {
  report(problem: { node: Syntax; message: string }): void;
}

/** True inside a loop with a condition. Of nested functions, only a promise's executor counts as part of the loop. */
function isInLoop({ type, parent }: Syntax): boolean {
  if (/^(?:While|DoWhile|For)Statement$/.test(type)) return true;
  if (parent === null || (type.includes("Function") && parent.callee?.name !== "Promise")) return false;
  return isInLoop(parent);
}

function noPrivatePoll(context: Context): object {
  const timers = new Set<string | undefined>(["setTimeout"]);
  const message = "Wait with `eventually` from test/support/eventually.ts. A loop that makes load pauses with `pace`.";
  return {
    ImportSpecifier({ imported, local }: Syntax) {
      if (imported?.name === "setTimeout") timers.add(local?.name);
    },
    CallExpression(node: Syntax) {
      if (timers.has(node.callee?.name) && isInLoop(node)) context.report({ node, message });
    },
  };
}

export default {
  meta: { name: "tests" },
  rules: { "no-private-poll": { create: noPrivatePoll } },
};
