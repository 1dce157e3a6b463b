#!/usr/bin/env node
// dist/cli.js, the package's `proconsul` command. It is ../cli.ts with a quicker way to load the agent and the large
// commands. See DESIGN.md.
import { exitOnOldRuntime } from "../../src/client/old-runtime.mjs";
import { main } from "../main.ts";
import { explainingFailure } from "../unsupported-runtime.ts";
import { untilSettled } from "../until-settled.ts";
import { largeCommand } from "./large-commands.ts";
import { loadAgent, loadCommand } from "./load-script.ts";

function start(args: readonly string[]): Promise<void> {
  if (args[0] === "agent") {
    const run = loadAgent(import.meta.dirname);
    return run === null ? main(args) : explainingFailure(() => run(args.slice(1), () => main(args)));
  }
  const name = largeCommand(args);
  const ofScript = name === null ? null : loadCommand(import.meta.dirname, name);
  return (ofScript ?? main)(args);
}

exitOnOldRuntime();
await untilSettled(start(process.argv.slice(2)));
