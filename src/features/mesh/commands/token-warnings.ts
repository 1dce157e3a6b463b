// Warns before a token is handed to a proxy, whose admin port shows it to every user of the machine.
import type { Invocation } from "../../../cli/command.ts";

const TIMEOUT_MS = 2000;

/**
 * @param token the one that goes into the configuration
 * @param mayAsk false if the token must not be sent to the HTTP API
 */
export async function warnOfToken(call: Invocation, token: string, service: string, mayAsk = true): Promise<void> {
  if (token === "") return;
  const { flags, io } = call;
  const overridden = flags.string("token") || (flags.string("token-file") === "" && io.env.CONSUL_HTTP_TOKEN);
  if (overridden && overridden !== token)
    call.warn(
      flags.string("token") === ""
        ? "Warning: CONSUL_HTTP_TOKEN_FILE and CONSUL_HTTP_TOKEN hold different tokens, and the file's is used. Unset one of them, or give -token-file."
        : "Warning: -token-file and -token give different tokens, and the file's is used. Give only one of them.",
    );
  if (mayAsk && (await mayManage(call)))
    call.warn(
      "Warning: this is a management token, and whoever can read the configuration or Envoy's admin port gets it. " +
        `Use the service's own: proconsul acl token create -service-identity ${service}`,
    );
}

/** False if the agent does not say. A warning is no reason to fail. */
async function mayManage(call: Invocation): Promise<boolean> {
  try {
    const { acl } = await call.client();
    // A token that may write ACLs can give itself every other right.
    const [answer] = await acl.explain([{ Resource: "acl", Access: "write" }], {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    return answer?.Allow === true;
  } catch {
    return false;
  }
}
