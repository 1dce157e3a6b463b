// Reads the inputs to the configuration: the files and directories named by flags, the host name and the addresses.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { buildConfig, type ConfigResult, type InterfaceAddress } from "../../../src/config/agent-config.ts";
import type { AgentFlags } from "../../../src/config/agent-flags.ts";
import {
  type ConfigFiles,
  type FileAnswer,
  type FileQuestion,
  readConfigPaths,
} from "../../../src/config/config-paths.ts";
import type { ConfigSource } from "../../../src/config/merge.ts";
import { defaultInterface, interfaceFlags } from "../host/default-route.ts";
import { readableError } from "../file-error.ts";
import { amongFiles } from "./image-variables.ts";
import { networkInterfaces } from "../host/system-answers.ts";

/** Builds the configuration from the flags and the files they name. File errors are returned in `errors`. */
export function readConfig(flags: AgentFlags, fromServers: readonly ConfigSource[] = []): ConfigResult {
  let files: ConfigFiles;
  try {
    files = configFiles(flags);
  } catch (error) {
    return { errors: [(error as Error).message] };
  }
  const { sources, warnings } = files;
  const result = buildConfig({
    sources: [...fromServers, ...amongFiles(sources, flags)],
    flags,
    ...machineInfo(),
  });
  return "errors" in result ? result : { config: result.config, warnings: [...warnings, ...result.warnings] };
}

/** @throws Error if one cannot be read. */
export function configFiles(flags: Pick<AgentFlags, "configPaths" | "configFormat">): ConfigFiles {
  const reading = readConfigPaths(flags.configPaths, flags.configFormat);
  let step = reading.next();
  while (step.done !== true) {
    let answer: FileAnswer;
    try {
      answer = ask(step.value);
    } catch (error) {
      step = reading.throw(readableError(step.value.path, error));
      continue;
    }
    step = reading.next(answer);
  }
  return step.value;
}

function ask({ type, path }: FileQuestion): FileAnswer {
  if (type === "read") return readFileSync(path);
  if (type === "list") return readdirSync(path);
  const info = statSync(path, { throwIfNoEntry: false });
  return info === undefined ? null : info.isDirectory() ? "directory" : "file";
}

/** What a configuration's defaults depend on. */
export function machineInfo(): { hostname: string; interfaces: InterfaceAddress[] } {
  return { hostname: hostname(), interfaces: interfaceAddresses() };
}

/** The addresses of the machine's interfaces. */
export function interfaceAddresses(): InterfaceAddress[] {
  const all = Object.entries(networkInterfaces());
  // Looked up lazily: few configurations need it, and on some systems it spawns a process.
  let route: { via: string | undefined } | null = null;
  const isDefault = (name: string): boolean | undefined => {
    route ??= { via: defaultInterface() };
    const { via } = route;
    if (via === undefined) return undefined;
    return via === name || all.some(([other, list]) => other === name && list?.some(({ address }) => address === via));
  };
  return all.flatMap(([name, addresses]) =>
    (addresses ?? []).map(({ address, cidr, internal }) => ({
      name,
      address: address.split("%")[0] as string,
      prefixBits: Number(cidr?.split("/")[1] ?? (address.includes(":") ? 128 : 32)),
      loopback: internal,
      get defaultRoute() {
        return isDefault(name);
      },
      get flags() {
        return interfaceFlags(name);
      },
    })),
  );
}
