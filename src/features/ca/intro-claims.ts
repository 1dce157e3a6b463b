// Checks the JWT that a client agent shows under auto_config. Only a server that offers that loads this.
import type { AgentConfig } from "../../config/config-types.ts";
import { loadPatterns } from "../../filter/regex.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { quote } from "../../util/quote.ts";
import { bind, type Binding, validateBindingRule } from "../login/binding-rules.ts";
import { type MethodDefinition, parseMethodConfig } from "../login/config-and-algorithms.ts";
import type { Authenticator } from "../login/verifiers/authenticator.ts";

type Authorization = NonNullable<AgentConfig["enrolment"]["authorization"]>;

const denied = (why: string): OperationalError =>
  new OperationalError("permission-denied", `Permission denied: ${why}`);

const methodOf = (Config: UserMap<unknown>): MethodDefinition => ({ Type: "jwt", Config });

/** Converts an assertion to a binding rule, whose selector has the same syntax and treats missing claims alike. */
function asRule(assertion: string, node: string): Binding {
  const values = new Map([
    ["node", node],
    ["segment", ""],
    ["partition", "default"],
  ]);
  const Selector = assertion.replaceAll(/\$\{([^${}]*)\}/g, (_, name: string, at: number) => {
    const value = values.get(name.trim());
    if (value === undefined) throw new OperationalError("refused", `unknown variable ${quote(name)}`);
    // In a pattern, a dot would match any character.
    return /matches\s+["`][^"`]*$/.test(assertion.slice(0, at)) ? value.replaceAll(".", "[.]") : value;
  });
  return { Selector, BindType: "node", BindName: "unused" };
}

/** @throws OperationalError if the settings are invalid. */
export async function checkSettings(authorization: Authorization): Promise<void> {
  // Assertions may have regular expressions. This runs at the start, so their engine is loaded for enrolments too.
  await loadPatterns();
  const method = methodOf(authorization.method);
  let setting = "auto_config.authorization.static";
  try {
    parseMethodConfig(method);
    setting += ".claim_assertions";
    for (const assertion of authorization.assertions) validateBindingRule(asRule(assertion, "example"), method);
  } catch (error) {
    throw new OperationalError("invalid-request", `${setting}: ${(error as Error).message}`, { cause: error });
  }
}

/** @throws OperationalError `permission-denied` unless the JWT is valid and meets every assertion for this node. */
export async function checkClaims(
  authenticator: Authenticator,
  authorization: Authorization,
  jwt: string,
  node: string,
  datacenter: string,
): Promise<void> {
  const method = methodOf(authorization.method);
  const identity = await authenticator.verify(method, jwt).catch((error: unknown) => {
    throw error instanceof OperationalError ? denied(`Failed JWT authorization: ${error.message}`) : error;
  });
  for (const assertion of authorization.assertions) {
    try {
      bind(method, [asRule(assertion, node)], identity, {
        datacenter,
        roleByName: () => null,
        policyByName: () => null,
      });
    } catch (error) {
      throw error instanceof OperationalError ? denied("Failed JWT claim assertion") : error;
    }
  }
}
