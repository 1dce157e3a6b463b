// What the entry point of Consul's container image reads, and Consul itself does not:
// https://hub.docker.com/r/hashicorp/consul
import { basename, dirname, resolve } from "node:path";
import type { AgentFlags } from "../../../src/config/agent-flags.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import { namesIn } from "./image-data-dir.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const CONSULS_DIR = "/consul/config";
/** The other variables, each with the flag that does its job. */
const FLAG_OF = {
  CONSUL_BIND: "-bind",
  CONSUL_BIND_INTERFACE: `-bind='{{ GetInterfaceIP "NAME" }}'`,
  CONSUL_CLIENT: "-client",
  CONSUL_CLIENT_INTERFACE: `-client='{{ GetInterfaceIP "NAME" }}'`,
  CONSUL_DATA_DIR: "-data-dir",
};

/** Adds `CONSUL_LOCAL_CONFIG` in our image, which names its folder in `PROCONSUL_IMAGE_CONFIG_DIR`. */
export function withLocalConfig(flags: AgentFlags, env: Environment): AgentFlags {
  const { CONSUL_LOCAL_CONFIG: text, PROCONSUL_IMAGE_CONFIG_DIR: dir } = env;
  return text && dir ? { ...flags, localConfig: { text, dir } } : flags;
}

/**
 * Adds `CONSUL_LOCAL_CONFIG` to the files, in the position that a `local.json` in the image's folder would have. No
 * file is written, so the folder may be read-only.
 */
export function amongFiles(files: readonly ConfigSource[], { localConfig }: AgentFlags): readonly ConfigSource[] {
  if (localConfig === undefined) return files;
  const isEarlier = ({ name }: ConfigSource): boolean =>
    resolve(dirname(name)) === resolve(localConfig.dir) && basename(name) < "local.json";
  // Consul's image wrote that file at each start, so a volume may hold an outdated one.
  const others = files.filter(({ name }) => resolve(name) !== resolve(localConfig.dir, "local.json"));
  const source: ConfigSource = { name: "CONSUL_LOCAL_CONFIG", format: "json", text: localConfig.text };
  return others.toSpliced(others.findLastIndex(isEarlier) + 1, 0, source);
}

/** Warnings about what Consul's image would have applied. They never show the settings, which may hold secrets. */
export function imageWarnings(
  flags: AgentFlags,
  env: Environment,
  hasFiles: (path: string) => boolean = (path) => namesIn(path).length > 0,
): string[] {
  const warnings = Object.entries(FLAG_OF)
    .filter(([name, flag]) => env[name] && !flags.values.has(/[\w][\w-]*/.exec(flag)![0]))
    .map(([name, flag]) => `${name} has no effect: use the flag ${flag}`);
  if (env.CONSUL_LOCAL_CONFIG && flags.localConfig === undefined)
    warnings.push(
      "CONSUL_LOCAL_CONFIG is ignored outside the container image, with any ACLs in it: put it in a file, and give -config-file",
    );
  const dir = env.CONSUL_CONFIG_DIR || (env.PROCONSUL_IMAGE_CONFIG_DIR && CONSULS_DIR);
  if (dir && hasFiles(dir) && !flags.configPaths.some((path) => resolve(path).startsWith(resolve(dir))))
    warnings.push(`${dir} is ignored, with any ACLs in it: give -config-dir=${dir}`);
  return warnings;
}
