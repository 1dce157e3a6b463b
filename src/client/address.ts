// Turns an agent's address into a URL.
import { impliesTls } from "../util/agent-url.ts";

const runtime = globalThis as {
  process?: { env?: Record<string, string | undefined> };
  Deno?: { permissions?: { querySync?(right: object): { state: string } } };
};

/** Reads an environment variable, unless Deno would prompt for that. */
const setting = (variable: string): string | false | undefined =>
  (runtime.Deno?.permissions?.querySync?.({ name: "env", variable }).state ?? "granted") === "granted" &&
  runtime.process?.env?.[variable];

/**
 * Returns an address with its scheme, and without a slash at the end. An app may pass the value of CONSUL_HTTP_ADDR and
 * overlook CONSUL_HTTP_SSL. For that address the variable is obeyed anyway, so that the token is not sent in plain
 * text.
 */
export function urlOf(address: string): string {
  const isTls = address === setting("CONSUL_HTTP_ADDR") && /^(1|t|true)$/i.test(setting("CONSUL_HTTP_SSL") || "");
  const url = `${address.includes("://") ? "" : "http://"}${address.replace(/\/+$/, "")}`;
  return isTls || impliesTls(address) ? url.replace(/^http:/i, "https:") : url;
}
