#!/usr/bin/env node
// The `proconsul` command, from the sources and in the single executable. The package's is package/cli.ts.
import { main } from "./main.ts";

await main(process.argv.slice(2));
