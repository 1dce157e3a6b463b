// The two recipes of the manual's page on Workers and machines, so that the tests run the page's own lines.
import assert from "node:assert/strict";
import { join } from "node:path";
import { root } from "../../docs/files.ts";
import { sectionOf } from "../../frameworks/manual.ts";

export const EXAMPLE = join(root, "examples/private-network");
/** The package's entries in the sources. */
export const ENTRIES = {
  "proconsul/client": join(root, "src/client/index.ts"),
  "proconsul/hono": join(root, "runtimes/hono/index.ts"),
};

function recipe(heading: string) {
  const section = sectionOf(heading, "operating/edge-with-machines").replaceAll(/^ {3}/gm, "");
  const block = (language: string): string =>
    new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\``, "m").exec(section)?.[1] ?? assert.fail(`no ${language} block`);
  return {
    hcl: block("hcl"),
    app: block("ts"),
    wrangler: JSON.parse(`{${block("jsonc")}}`),
    /** The command that begins with these words. */
    line: (start: string): string =>
      section.split("\n").find((line) => line.startsWith(start)) ?? assert.fail(`no line begins with ${start}`),
  };
}

export const onWorker = recipe("The datacenter is a Worker");
export const onMachines = recipe("The datacenter runs on machines");
