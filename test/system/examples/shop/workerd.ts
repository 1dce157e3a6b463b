// Runs what Wrangler would upload in a bare workerd, which is one process that starts at once and can be killed.
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { unstable_readConfig as readConfig } from "wrangler";
import { succeed } from "../../package/built-package.ts";
import { wranglerVariables } from "../../package/wrangler.ts";
import { Program } from "./program.ts";

const WORKERD = join(import.meta.dirname, "../../../../node_modules/.bin/workerd");

/** Starts a copy of a Worker. Copies on one port share their objects' data. */
export type StartWorker = (port: number, variables: Record<string, string>) => Program;

/** Builds the Worker of a project, with the settings in its wrangler.jsonc. */
export async function buildWorker(project: string): Promise<StartWorker> {
  await succeed(["wrangler", "deploy", "--dry-run", "--outdir", "upload"], project, wranglerVariables(project));
  const config = readConfig({ config: join(project, "wrangler.jsonc") });
  const upload = join(project, "upload");
  const main = basename(config.main!).replace(/ts$/, "js");
  const modules = [...new Set([main, ...globSync("**/*.js", { cwd: upload })])];
  const objects: { name: string; class_name: string }[] = config.durable_objects.bindings;
  return (port, variables) => {
    const data = join(project, `data-${port}`);
    mkdirSync(data, { recursive: true });
    const bindings = [
      ...Object.entries({ ...config.vars, ...variables }).map(([name, text]) => `(name = "${name}", text = "${text}")`),
      ...objects.map(({ name, class_name }) => `(name = "${name}", durableObjectNamespace = "${class_name}")`),
    ];
    const classes = objects.map(
      ({ class_name: name }) => `(className = "${name}", uniqueKey = "${name}", enableSql = true)`,
    );
    const file = join(upload, `${port}.capnp`);
    writeFileSync(
      file,
      `using Workerd = import "/workerd/workerd.capnp";
      const config :Workerd.Config = (
        sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
        services = [
          (name = "internet", network = (allow = ["127.0.0.1/32"])),
          (name = "data", disk = (path = "${data}", writable = true)),
          (name = "main", worker = (
            modules = [${modules.map((name) => `(name = "${name}", esModule = embed "${name}")`).join()}],
            compatibilityDate = "${config.compatibility_date}",
            compatibilityFlags = ${JSON.stringify(config.compatibility_flags)},
            bindings = [${bindings.join()}],
            durableObjectNamespaces = [${classes.join()}],
            durableObjectStorage = (localDisk = "data"),
          )),
        ],
      );`,
    );
    return new Program([WORKERD, "serve", file], project, {});
  };
}
