// What programs may rely on in the types of every entry point: members stay certain, and options take `undefined`.
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import * as ts from "typescript/sync";
import { buildIfStale } from "../../support/built.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../../support/suites.ts";
import { undefinedOptionsProgram } from "../package/typed-programs.ts";
import { type Declarations, declarationsIn, isEntry, recordedTypes, TYPED_RELEASES } from "./recorded-types.ts";

/** A program gets these from us. It cannot make its own, mostly because they have private fields. */
const OURS =
  /^(?:declare class|interface) (Agent|AgentConfig|AgentFlags|StateStore|Transport|NodeTls|NodePlatform|DescriptorBudget) .*\{$/gm;

const comparable = (text: string): string =>
  text
    .replaceAll("#private;", "")
    .replaceAll(OURS, "type $1 = any;\ndeclare class Hidden$1 {")
    .replace(/^type Command =/m, "type Command = any;\ntype HiddenCommand =");

describe("the types of the releases", () => {
  let dir: ReturnType<typeof temporaryDir>;
  let typescript: ts.API;
  let checker: ts.Checker;
  const entries = new Map<string, string[]>();

  function write(path: string, text: string): string {
    const file = join(dir.path, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    return file;
  }

  const compile = (files: string[], more = {}): ts.Program =>
    typescript.createProgram(files, { strict: true, module: ts.ModuleKind.Preserve, types: ["node"], ...more });

  function errorsIn(name: string, text: string, more?: object): string[] {
    const file = write(name, text);
    using program = compile([file], more);
    const all = [
      program.getProgramDiagnostics(),
      program.getSyntacticDiagnostics(file),
      program.getSemanticDiagnostics(file),
    ];
    return all.flat().map((each) => ts.flattenDiagnosticMessage(each, "\n").replaceAll(dir.path, ""));
  }

  function typesOf(version: string, entry: string): Map<string, ts.Symbol> {
    const module = checker.getSymbolOfSourceFile(join(dir.path, version, entry))!;
    const target = (each: ts.Symbol) => (each.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(each) : each);
    const all = checker.getExportsOfModule(module).map((each) => [each.name, target(each)] as const);
    return new Map(all.filter(([, { flags }]) => flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias)));
  }

  const membersOf = (type: ts.Symbol): readonly ts.Symbol[] => checker.getDeclaredTypeOfSymbol(type).getProperties();

  function mayBeUndefined(member: ts.Symbol): boolean {
    return checker.isTypeAssignableTo(checker.getUndefinedType(), checker.getTypeOfSymbol(member));
  }

  before(async () => {
    await buildIfStale();
    dir = temporaryDir();
    symlinkSync(join(root, "node_modules"), join(dir.path, "node_modules"), "junction");
    for (const version of [...TYPED_RELEASES, "current"]) {
      const all: Declarations = version === "current" ? declarationsIn(join(root, "dist")) : recordedTypes(version);
      for (const [path, text] of Object.entries(all)) write(join(version, path), comparable(text));
      entries.set(version, Object.keys(all).filter(isEntry));
    }
    typescript = new ts.API({ cwd: dir.path });
    const files = [...entries].flatMap(([version, paths]) => paths.map((path) => join(dir.path, version, path)));
    ({ checker } = compile(files).getProject());
  });
  after(() => {
    typescript?.close();
    dir?.remove();
  });

  for (const version of TYPED_RELEASES) {
    test(`a member that ${version} always had still needs no check`, () => {
      const lost = entries.get(version)!.flatMap((entry) => {
        const current = typesOf("current", entry);
        return [...typesOf(version, entry)].flatMap(([name, type]) => {
          const certain = (of: ts.Symbol) => membersOf(of).flatMap((each) => (mayBeUndefined(each) ? [] : each.name));
          const kept = certain(current.get(name)!);
          return certain(type).flatMap((member) => (kept.includes(member) ? [] : `${entry}: ${name}.${member}`));
        });
      });
      assert.deepEqual(lost, []);
    });
  }

  test("with exactOptionalPropertyTypes, every option may be undefined", () => {
    const lines = entries.get("current")!.flatMap((entry) =>
      [...typesOf("current", entry)]
        .filter(([name]) => name.endsWith("Options"))
        .flatMap(([name, type]) =>
          membersOf(type)
            .filter(({ flags }) => flags & ts.SymbolFlags.Optional)
            .map(({ name: member }) => {
              const whole = `import("./current/${entry.replace(".d.ts", ".js")}").${name}`;
              return `({ ${member}: undefined }) satisfies Pick<${whole}, "${member}">;`;
            }),
        ),
    );
    assert.ok(lines.length > 150, `only ${lines.length} options were found`);
    const text = undefinedOptionsProgram("./current/client/admin.js") + lines.join("\n");
    assert.deepEqual(errorsIn("options.ts", text, { exactOptionalPropertyTypes: true }), []);
  });
});
