// Consul commands that this build lacks. They are listed here so that scripts fail with a clear reason.
import { INSTEAD_OF_GATEWAYS } from "../../types/no-gateways.ts";
import { CliError, type CliCommand } from "../command.ts";

const names: readonly [name: string, what: string][] = [
  ["connect expose", `gateways. ${INSTEAD_OF_GATEWAYS}`],
  ["connect proxy", 'a proxy of its own; use "connect envoy"'],
  ["connect redirect-traffic", "transparent proxies"],
  ["operator feature", "feature gates"],
  ["operator utilization", "usage reports"],
  ["peering", "cluster peering"],
  ["resource", "the resource API"],
  ["services imported-services", "cluster peering"],
  ["troubleshoot", "diagnosis of the mesh"],
];

/** Hidden commands that print an "unsupported" error and exit with 1. */
export const unsupported: readonly CliCommand[] = names.map(([name, what]) => ({
  name,
  synopsis: "",
  hidden: true,
  raw: true,
  run: async () => {
    throw new CliError(`"${name}" is unsupported: this build does not have ${what}.`);
  },
}));
