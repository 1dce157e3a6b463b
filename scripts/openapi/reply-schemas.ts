// Turns the types in replies.ts into schemas, with TypeScript's checker.
import { fileURLToPath } from "node:url";
import * as ts from "typescript/sync";
import { configEntrySchema } from "./requests.ts";
import {
  anyOf,
  BASE64,
  BINARY,
  BOOLEAN,
  type Components,
  INTEGER,
  listOf,
  mapOf,
  NUMBER,
  orNull,
  type Schema,
  STRING,
  UINT64,
  wordsOf,
} from "./schema.ts";

/** One way in which an operation replies. An empty body has no media type. */
export interface Outcome {
  status: number;
  media: string | null;
  schema: Schema;
}

/** An operation in replies.ts. */
export interface Described {
  method: string;
  path: string;
  /** Replaces the route's summary, unless it is empty. */
  summary: string;
  outcomes: Outcome[];
}

/** TypeScript has no integer type. Numbers are taken as integers, except in fields with these names. */
const FRACTIONS = /^(?:Vec|Error|Adjustment|Height|Value|Rate|Sum|Min|Max|Mean|Stddev|Load|Weight|.*Ms)$/;

const { TypeFlags } = ts;

/** Reads all operations, and adds their named types to `components`. */
export function describedOperations(components: Components): Described[] {
  const path = fileURLToPath(new URL("replies.ts", import.meta.url));
  using typescript = new ts.API();
  const program = typescript.createProgram([path], {
    strict: true,
    types: [],
    lib: ["lib.es2025.d.ts"],
    module: ts.ModuleKind.Preserve,
  });
  const { checker } = program.getProject();
  const replies = checker.getMemberInModuleExports(checker.getSymbolOfSourceFile(path)!, "Replies")!;
  const converter = new Converter(checker, components);
  return checker
    .getDeclaredTypeOfSymbol(replies)
    .getProperties()
    .map((operation) => {
      const [method = "", path = ""] = operation.name.split(" ");
      const summary = converter.comment(operation).replace(/\.$/, "");
      return { method, path, summary, outcomes: converter.outcomes(checker.getTypeOfSymbol(operation), 200) };
    });
}

const membersOf = (type: ts.Type): readonly ts.Type[] => (type.isUnionType() ? type.getTypes() : [type]);

class Converter {
  readonly #checker: ts.Checker;
  readonly #components: Components;

  constructor(checker: ts.Checker, components: Components) {
    this.#checker = checker;
    this.#components = components;
  }

  comment(symbol: ts.Symbol): string {
    return symbol.getDocumentationComment(this.#checker).replaceAll(/\s+/g, " ");
  }

  outcomes(type: ts.Type, status: number): Outcome[] {
    const outcomes: Outcome[] = [];
    const json: ts.Type[] = [];
    for (const member of membersOf(type)) {
      const part = (name: string): ts.Type => this.#checker.getTypeOfSymbol(member.getProperty(name)!);
      const name = member.getSymbol()?.name;
      if (name === "Status") {
        for (const code of membersOf(part("code")))
          outcomes.push(...this.outcomes(part("body"), (code as ts.NumberLiteralType).value));
      } else if (name === "Media") {
        const media = (part("type") as ts.StringLiteralType).value;
        outcomes.push({ status, media, schema: media.startsWith("text/") ? STRING : BINARY });
      } else if (member.flags & TypeFlags.Void) outcomes.push({ status, media: null, schema: {} });
      else json.push(member);
    }
    return json.length === 0
      ? outcomes
      : [{ status, media: "application/json", schema: this.#union(json, "") }, ...outcomes];
  }

  #union(all: readonly ts.Type[], field: string): Schema {
    const types = all.filter(({ flags }) => !(flags & (TypeFlags.Null | TypeFlags.Undefined)));
    if (types.length === 0) return { type: "null" };
    const isUint64 = types.some(({ flags }) => flags & TypeFlags.BigInt);
    const words = types
      .filter((type) => type.isStringLiteralType())
      .map(({ value }) => value)
      .sort();
    const schemas = isUint64
      ? [UINT64]
      : types.map((type) => (type.isStringLiteralType() ? wordsOf(...words) : this.#single(type, field)));
    const schema = anyOf([...new Map(schemas.map((each) => [JSON.stringify(each), each])).values()]);
    return all.some(({ flags }) => flags & TypeFlags.Null) ? orNull(schema) : schema;
  }

  #single(type: ts.Type, field: string): Schema {
    if (type.flags & (TypeFlags.Unknown | TypeFlags.Never)) return {};
    if (type.flags & TypeFlags.StringLike) return STRING;
    if (type.flags & TypeFlags.BooleanLike) return BOOLEAN;
    if (type.flags & TypeFlags.NumberLike) return FRACTIONS.test(field) ? NUMBER : INTEGER;
    if (!(type.flags & (TypeFlags.Object | TypeFlags.Intersection)))
      throw new Error(
        `The type ${this.#checker.typeToString(type)} of "${field}" has no schema: check the types in scripts/openapi/replies.ts`,
      );
    const name = type.getSymbol()?.name;
    if (name === "Uint8Array") return BASE64;
    if (name === "ConfigEntry") return configEntrySchema(this.#components);
    if (this.#checker.isArrayLikeType(type)) return listOf(this.#union(membersOf(type.getNumberIndexType()!), field));
    const schema = this.#object(type);
    if (!type.isClassOrInterface()) return schema;
    return this.#components.add("schemas", type.getSymbol()!.name, this.#commented(schema, type.getSymbol()!));
  }

  #object(type: ts.Type): Schema {
    const fields = type.getProperties();
    const values = type.getStringIndexType();
    const schema = values === undefined ? { type: "object" } : mapOf(this.#union(membersOf(values), ""));
    if (fields.length === 0) return schema;
    const schemaOf = (field: ts.Symbol): Schema =>
      this.#commented(this.#union(membersOf(this.#checker.getTypeOfSymbol(field)), field.name), field);
    return {
      ...schema,
      required: fields
        .filter(({ flags }) => !(flags & ts.SymbolFlags.Optional))
        .map(({ name }) => name)
        .sort(),
      properties: Object.fromEntries(
        fields.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((field) => [field.name, schemaOf(field)]),
      ),
    };
  }

  #commented(schema: Schema, symbol: ts.Symbol): Schema {
    const description = this.comment(symbol);
    return description === "" ? schema : { ...schema, description };
  }
}
