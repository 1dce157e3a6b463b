#!/usr/bin/env node
// dist/cli.js, the package's `proconsul` command. It is ../cli.ts with a quicker way to load the agent. See DESIGN.md.
import { main } from "../main.ts";
import { explainingFailure } from "../unsupported-runtime.ts";
import { untilSettled } from "../until-settled.ts";
import { loadAgent } from "./load-agent.ts";

const args = process.argv.slice(2);
const run = args[0] === "agent" ? loadAgent(import.meta.dirname) : null;
await untilSettled(run === null ? main(args) : explainingFailure(() => run(args.slice(1), () => main(args))));
