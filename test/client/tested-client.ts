// The client of the sources, or that of the build which `PROCONSUL_TEST_TOOL` names.
import { pathToFileURL } from "node:url";
import * as sources from "../../src/client/index.ts";

const tool = process.env["PROCONSUL_TEST_TOOL"];

export const { createClient }: typeof sources = tool
  ? await import(new URL("client.js", pathToFileURL(tool)).href)
  : sources;
