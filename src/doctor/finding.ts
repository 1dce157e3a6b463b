// What a check returns, and the words that the checks share.
import { forShell } from "../util/shell-word.ts";
import type { AgentFacts, Unknown } from "./facts.ts";

/** `critical` does harm now, or lets anybody do harm. `warning` will, or will after one more failure. */
export type Severity = "critical" | "warning";

/** Something to fix. */
export interface Finding {
  readonly Severity: Severity;
  readonly Problem: string;
  /** What to do, in words. */
  readonly Remedy: string;
  /** Shell commands, in their order. A word in angle brackets must be filled in. */
  readonly Commands: readonly string[];
  /** The last resort, which may lose data. */
  readonly Otherwise?: { readonly Remedy: string; readonly Commands: readonly string[] };
}

/** A check's findings, and an `Unknown` for whatever it could not judge. An empty list is a pass. */
export type CheckVerdict = readonly (Finding | Unknown)[];

/** A day. */
export const DAY_MS: number = 24 * 3_600_000;
/** The command that restarts a packaged agent. */
export const RESTART = "systemctl restart proconsul";
/** The command that sets a machine's clock. */
export const SET_CLOCK = "timedatectl set-ntp true";
/** Goes with every command of Wrangler. A Worker does not know its environment, and the default is production. */
export const WRANGLER_ENV =
  "If this Worker is an environment such as staging, add --env <name> to each Wrangler command.";
const NAMES_MAX = 5;

/** The first few names. */
export const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(", ") + (names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "");

/** The command that writes a file for the owner of the data directory alone. `file` is quoted already. */
export const writeSecret = (text: string, file: string, dataDir: string): string =>
  `(umask 077; echo ${forShell(text)} > ${file}${dataDir && ` && chown --reference=${forShell(dataDir)} ${file}`})`;

/**
 * The command that puts one of the agent's tokens in its configuration. The file's name sorts last, so it overrides the
 * other files.
 */
export function configFile(kind: "agent" | "dns" | "replication", { ConfigDir, DataDir }: AgentFacts): string {
  const file = `${ConfigDir ? forShell(ConfigDir) : "<config directory>"}/zz-${kind}-token.hcl`;
  return writeSecret(`acl { tokens { ${kind} = "<SecretID>" } }`, file, DataDir);
}

/**
 * The command that creates an agent token or a DNS token. For an agent from `init`, the description with which it is
 * created tells the servers which machine it belongs to.
 */
export function createToken(kind: "agent" | "dns", { Node, Datacenter, Managed }: AgentFacts): string {
  const grant =
    kind === "dns" ? "-templated-policy=builtin/dns" : `-node-identity=${forShell(`${Node}:${Datacenter}`)}`;
  const description = `${kind === "dns" ? "DNS" : "Agent"} token of node "${Node}", from init`;
  return `proconsul acl token create ${grant}${Managed ? ` -local -description=${forShell(description)}` : ""}`;
}
