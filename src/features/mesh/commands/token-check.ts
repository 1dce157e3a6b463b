// Checks a token before it is handed to a proxy, whose admin port shows it to every user of the machine.
import { CliError, type Invocation } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { errorMeans } from "../../../types/error-phrases.ts";

const TIMEOUT_MS = 2000;
const REASON_CHARS_MAX = 200;

/**
 * @param token the one that goes into the configuration, or "" if the agent's default token will apply
 * @param mayAsk false if the token must not be sent to the HTTP API
 * @throws CliError for a management token that only happens to be in the environment
 */
export async function checkToken(call: Invocation, token: string, service: string, mayAsk = true): Promise<void> {
  const { flags, io } = call;
  const overridden = flags.string("token") || (flags.string("token-file") === "" && io.env.CONSUL_HTTP_TOKEN);
  const differs = token !== "" && Boolean(overridden) && overridden !== token;
  const manages = mayAsk ? await mayManage(call) : { unknown: "only a gRPC address is given, and no -http-addr" };
  const remedy = `Use the service's own: proconsul acl token create -service-identity ${service}`;
  const isInherited = token !== "" && flags.string("token") === "" && flags.string("token-file") === "";
  if (isInherited && (manages === true || (differs && manages !== false))) {
    const variable = token === io.env.CONSUL_HTTP_TOKEN ? "CONSUL_HTTP_TOKEN" : "CONSUL_HTTP_TOKEN_FILE";
    const fault = manages === true ? "holds a management token" : "overrides CONSUL_HTTP_TOKEN with an unchecked token";
    throw new CliError(
      `${variable} ${fault}, and whoever can read the configuration or Envoy's admin port would get it. ${remedy}. Then pass that with -token-file.`,
    );
  }
  if (differs)
    call.warn(
      flags.string("token") === ""
        ? "Warning: CONSUL_HTTP_TOKEN_FILE and CONSUL_HTTP_TOKEN hold different tokens, and the file's is used. Unset one of them, or give -token-file."
        : "Warning: -token-file and -token give different tokens, and the file's is used. Give only one of them.",
    );
  if (manages === true)
    call.warn(
      token === ""
        ? `Warning: no token is given, so the agent's default token applies, and that is a management token. ${remedy}`
        : `Warning: this is a management token, and whoever can read the configuration or Envoy's admin port gets it. ${remedy}`,
    );
  else if (manages !== false && token !== "")
    call.warn(
      `Warning: could not check whether the token may write ACLs (${manages.unknown}). ` +
        "Make sure that it is the service's own, because whoever can read the configuration gets it.",
    );
}

/** The agent's answer, or why there is none. */
async function mayManage(call: Invocation): Promise<boolean | { unknown: string }> {
  try {
    const { acl } = await call.client();
    // A token that may write ACLs can give itself every other right.
    const [answer] = await acl.explain([{ Resource: "acl", Access: "write" }], {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    return answer?.Allow ?? { unknown: "the agent did not say" };
  } catch (error) {
    if (errorMeans(error, "acls-disabled")) return false;
    return { unknown: `/v1/acl/explain: ${errorText(error).replace(/\s+/g, " ").slice(0, REASON_CHARS_MAX)}` };
  }
}
