// The manual's recipes for private networks, and examples/private-network, in workerd with a model of Workers VPC.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { temporaryDir } from "../../support/eventually.ts";
import { root } from "../docs/files.ts";
import { runScene, skipWithoutNamespaces } from "../network/namespace.ts";
import { succeed } from "../package/built-package.ts";
import { ENTRIES, EXAMPLE, onMachines, onWorker } from "./private-network/recipes.ts";

/** The types of Bun and of `wrangler types`, as far as the programs use them. */
const RUNTIME_TYPES = `declare const Bun: {
  serve(options: { port: number; fetch(request: Request): Response | Promise<Response> }): { stop(): Promise<void> };
};
declare module "cloudflare:workers" {
  type Bindings = "CONSUL" | "MACHINES" | "SERVER_A" | "SERVER_B" | "SERVER_C";
  export const env: Record<Bindings, { fetch: typeof fetch }> & { CONSUL_TOKEN: string };
  export function waitUntil(promise: Promise<unknown>): void;
}`;

// The scenes mostly wait, so they run side by side.
describe("private networks", { concurrency: true }, () => {
  const skip = skipWithoutNamespaces();

  test("through a deployment and a kill, no GET fails, and a POST fails only if it may have arrived", { skip }, () =>
    runScene("../examples/private-network/on-worker-child.ts", "bun"),
  );

  test("an app fails over between servers that are each a VPC Service", { skip }, () =>
    runScene("../examples/private-network/on-machines-child.ts", "bun"),
  );

  test("the example and the recipes pass a strict type check", async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    const compilerOptions = {
      isolatedDeclarations: false,
      declaration: false,
      typeRoots: [join(root, "node_modules/@types")],
      paths: Object.fromEntries(Object.entries(ENTRIES).map(([name, file]) => [name, [file]])),
    };
    const config = { extends: join(root, "tsconfig.json"), compilerOptions, include: [".", EXAMPLE], exclude: [] };
    writeFileSync(join(path, "tsconfig.json"), JSON.stringify(config));
    writeFileSync(join(path, "runtimes.d.ts"), RUNTIME_TYPES);
    writeFileSync(join(path, "on-worker.ts"), onWorker.app);
    writeFileSync(join(path, "on-machines.ts"), onMachines.app);
    await succeed(["tsc"], path);
  });
});
