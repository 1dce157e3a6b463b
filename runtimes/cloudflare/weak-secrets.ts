// Finds the Worker's secrets that could be guessed. They keep working, and `doctor` objects to them.
import type { Environment } from "./worker-variables.ts";

const SECRETS = ["PROCONSUL_TOKEN", "PROCONSUL_GATEWAY_TOKEN", "PROCONSUL_WITNESS_TOKEN"] as const;
const CHARS_MIN = 16;
/**
 * The fewest different characters in a secret. Random hexadecimal text of `CHARS_MIN` characters almost always has
 * more.
 */
const DISTINCT_MIN = 6;

const isWeak = (secret: string): boolean =>
  secret !== "" && (secret.length < CHARS_MIN || new Set(secret).size < DISTINCT_MIN);

/** The names of those that are set, and are short or repetitive. */
export const weakSecretsOf = (environment: Environment): string[] =>
  SECRETS.filter((name) => isWeak(String(environment[name] ?? "")));
