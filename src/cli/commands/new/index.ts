// `new worker`: writes a Cloudflare Worker project that is a datacenter.
import { utf8 } from "../../../util/bytes.ts";
import { asOperand } from "../../../util/shell-word.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../command.ts";
import type { PackageSource } from "../../io.ts";
import { hint } from "../../shell-hints.ts";

/** The names that Cloudflare allows for a Worker with a workers.dev address. */
const WORKER_NAME = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/;
const USE_PACKAGE = "Name a git URL or a tarball of Proconsul with -package.";
/** Measured with Wrangler 4 for Linux on x86-64: the tarballs in an empty npm cache, and node_modules. */
const INSTALL_NOTE = `"npm install" downloads about 75 MB (240 MB on disk), mostly Wrangler and workerd,
Cloudflare's runtime. It may print nothing for a few minutes.`;

const newWorker: CliCommand = {
  name: "new worker",
  synopsis: "Writes a Cloudflare Worker project that is a datacenter",
  operands: "[options] DIR",
  help: `Writes a project with a test into DIR, which must be new or empty. Run it with
"wrangler dev", and deploy it with "wrangler deploy". Its settings are in
DIR/infra, for "proconsul apply".

The project gets a copy of the package that runs this command, in DIR/vendor.
In a clone, that is built first, which may download the build's tools: about
35 MB, or 95 MB on Bun and Deno.

    proconsul new worker my-datacenter`,
  flags: [
    { name: "name", type: "string", placeholder: "name", usage: "The Worker's name. The default comes from DIR." },
    {
      name: "all-objects",
      type: "bool",
      usage: "Also bind checkers, replicas and witnesses. A Worker that was deployed from a clone needs them.",
    },
    {
      name: "package",
      type: "string",
      placeholder: "source",
      usage: "Depend on this git URL, tarball URL or .tgz file instead.",
    },
  ],
  flagsAnywhere: true,
  async run(call) {
    const { io, flags } = call;
    const dir = call.operand("DIR");
    const name = flags.string("name", nameFrom(dir));
    if (!WORKER_NAME.test(name))
      throw new UsageError("-name must be up to 63 lowercase letters, digits and dashes, with no dash at either end");
    await checkEmpty(call, dir);
    const source = await sourceOf(call);
    const { workerProject } = await import("./worker-project.ts");
    const isInWorkspace = (await io.isInWorkspace?.(dir)) === true;
    const files = workerProject({ name, source, hasAllObjects: flags.bool("all-objects"), isInWorkspace });
    for (const [path, content] of files) {
      await io.makeDir?.(`${dir}/${path}`.replace(/\/[^/]*$/, "")).catch((error: Error) => {
        throw new CliError(`Failed to create ${dir}: ${error.message}`, { cause: error });
      });
      await call.writeFile(`${dir}/${path}`, typeof content === "string" ? utf8(content) : content, 0o644);
    }
    call.print(
      `Wrote the Worker "${name}". Next:\n\n${hint(io.env, `cd ${asOperand(dir)}`)}\n  npm install\n  npx wrangler dev\n\n${INSTALL_NOTE}`,
    );
    return 0;
  },
};

/** The `new` commands. */
export const newCommands: readonly CliCommand[] = [
  { name: "new", synopsis: "Writes a project for a datacenter on Cloudflare Workers" },
  newWorker,
];

function nameFrom(dir: string): string {
  const last = dir.split(/[/\\]/).findLast((part) => part !== "") ?? "";
  const words = last.toLowerCase().match(/[a-z\d]+/g) ?? ["datacenter"];
  return words.join("-").slice(0, 63).replace(/-$/, "");
}

/** Refuses a folder that has files. One with only `.git`, as after `git init`, counts as empty. */
async function checkEmpty({ io }: Invocation, dir: string): Promise<void> {
  let names: string[];
  try {
    const found = await io.stat(dir);
    if (found?.isDirectory === false) throw new Error("it is a file");
    names = found === null ? [] : await io.listDir(dir);
  } catch (error) {
    throw new CliError(`Cannot use ${dir}: ${(error as Error).message}. Name a new or empty folder.`, { cause: error });
  }
  const other = names.find((name) => name !== ".git");
  if (other !== undefined) throw new CliError(`${dir} is not empty: it has ${other}. Name a new or empty folder.`);
}

/**
 * Decides where the new project gets Proconsul from: the URL or tarball in -package, or else a copy of the running
 * package. It is never a bare version: Proconsul is not on the npm registry, so that would install somebody else's
 * package.
 */
async function sourceOf(call: Invocation): Promise<PackageSource> {
  if (call.flags.has("package")) {
    const given = call.flags.string("package");
    if (/^(?:git\+\w+:\/\/|git:\/\/|https?:\/\/|github:|gitlab:|bitbucket:)\S/.test(given)) return { url: given };
    if (!/\.(?:tgz|tar\.gz)$/.test(given)) throw new UsageError(`Proconsul is not on the npm registry. ${USE_PACKAGE}`);
    return { archive: await call.readFile(given.replace(/^file:/, ""), "the archive") };
  }
  call.warn("Packing a copy of Proconsul for the project.");
  const source = await call.io.ownPackage?.().catch((error: Error) => {
    throw new CliError(`Cannot pack Proconsul for the project: ${error.message}\n${USE_PACKAGE}`, { cause: error });
  });
  if (!source) throw new CliError(`This program is neither an installed package nor a clone. ${USE_PACKAGE}`);
  return source;
}
