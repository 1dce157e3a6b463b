#!/usr/bin/env node
// The `proconsul` command, from the sources and in the single executable. The package's is package/cli.ts.
import { main } from "./main.ts";
import { untilSettled } from "./until-settled.ts";

await untilSettled(main(process.argv.slice(2)));
