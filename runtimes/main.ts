// Detects the runtime and runs the command line on it. Only that runtime's code is imported.
// This import must come first: it records which shell started the process.
import "./first-parent.ts";
import { explainingFailure } from "./unsupported-runtime.ts";

declare const Bun: unknown;
declare const Deno: unknown;

/** Runs a command, then exits the process. @param args the arguments after the program name */
export const main = (args: readonly string[]): Promise<void> =>
  explainingFailure(async () => {
    const runtime =
      typeof Bun !== "undefined"
        ? await import("./bun/main.ts")
        : typeof Deno !== "undefined"
          ? await import("./deno/main.ts")
          : await import("./node/main.ts");
    await runtime.main(args);
  });
