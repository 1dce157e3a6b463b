// Runs Proconsul on whichever runtime executes this file: `node agent.ts`, `bun run agent`, `deno run -A agent.ts`.
// With no arguments, it starts a development agent. If the first argument starts with a dash, the arguments are agent
// flags. Otherwise they are a `proconsul` command line.
import "./runtimes/first-parent.ts";
import module from "node:module";
import { fileURLToPath } from "node:url";
import { cloneCommit } from "./runtimes/clone-commit.ts";
import { askDenoOnce, explainingFailure } from "./runtimes/unsupported-runtime.ts";
import { untilSettled } from "./runtimes/until-settled.ts";
import { setUp } from "./scripts/setup.mjs";

const given = process.argv.slice(2);
const args = given.length === 0 ? ["agent", "-dev"] : given[0]?.startsWith("-") ? ["agent", ...given] : given;

await explainingFailure(async () => {
  askDenoOnce(new URL(".", import.meta.url));
  setUp();
  Object.assign(globalThis, { PROCONSUL_COMMIT: cloneCommit(new URL(".", import.meta.url)) });
  // The compile cache (Node only) halves the start-up time. It lives next to the sources, because in the temporary
  // directory other users could plant code for this process to run.
  module.enableCompileCache?.(fileURLToPath(new URL("node_modules/.cache/proconsul", import.meta.url)));
  // Deno would resolve a literal path, and all packages behind it, before they are installed.
  const { main } = (await import(new URL("runtimes/main.ts", import.meta.url).href)) as { main: Main };
  await untilSettled(main(args));
});

type Main = (args: readonly string[]) => Promise<void>;
