// Services that are URLs, as those at the edge are. The catalog holds a host and a port, which Consul's clients expect.
// The scheme and the base path go into the metadata, where `instance.ts` finds them.
import { stringifyJson } from "../../util/json.ts";
import { rooted, URL_PARTS } from "./instance.ts";
import type { RegisteredService } from "../registration/registration.ts";
import type { ClientError, Query, RequestOptions, Transport } from "../transport.ts";
import type { CheckDefinition, ServiceRegistration } from "../types.ts";
import { withDefaults } from "../with-defaults.ts";

/** The rest of a URL's registration, with Consul's field names. */
export interface UrlServiceOptions
  extends Omit<RegisteredService, "Name" | "Address" | "Port">, Pick<RequestOptions, "signal" | "silenceMs"> {
  /** Defaults to the name and the URL, so that the same call never adds a second instance. */
  ID?: string;
  /** What the check requests below the URL, such as "/health". Default: the URL itself. */
  checkPath?: string;
  /** Overrides fields of the HTTP check. `Interval` defaults to "10s". */
  Check?: CheckDefinition;
}

/** Sends a URL's registration. */
export type SendUrl = (service: ServiceRegistration, options: RequestOptions) => Promise<unknown>;

/**
 * Returns a function that sends a URL's registration to the agent. The agent asks the servers to check the URL, and
 * warns if it must do so itself. Consul ignores `prefer-servers`.
 * @param hasOthers whether the client has `addresses`. A request under "agent/" goes only to the first of them, so the
 * function first tries a route of the catalog, which any of them can take.
 */
export const sendUrl =
  (transport: Transport, hasOthers: boolean, more?: Query): SendUrl =>
  async (service, options) => {
    const put = async (path: string, query?: Query) => {
      const { response } = await transport.ask({ method: "PUT", path, query, options, body: stringifyJson(service) });
      const warning = response.headers.get("X-Proconsul-Warning");
      if (warning) console.warn(`proconsul: ${service.ID}: ${warning}`);
    };
    const toAgent = () => put("agent/service/register", { "prefer-servers": true, ...more });
    if (!hasOthers) return toAgent();
    return put("catalog/register-url", more).catch((error: ClientError) => {
      if (error.status > 400 && error.status < 410) return toAgent();
      throw error;
    });
  };

/** The ID that `registerUrl` gives an instance. */
export const defaultUrlId = (name: unknown, url: unknown): string => `${name}-${url}`.replace(/[:/]+/g, "-");

/** Registers `url` with an HTTP check, and returns the instance's id. */
export async function registerUrl(
  send: SendUrl,
  Name: string,
  url: string,
  { ID = defaultUrlId(Name, url), checkPath, Meta, Check, signal, silenceMs, ...service }: UrlServiceOptions = {},
): Promise<string> {
  const [, scheme, Address, port, path] = URL_PARTS.exec(url) ?? [];
  if (!Address) throw new Error("registerUrl() needs http(s)://host:port/path");
  await send(
    {
      ...service,
      ID,
      Name,
      Address: Address.replace(/[[\]]/g, ""),
      Port: Number(port) || (scheme === "https" ? 443 : 80),
      Meta: { ...Meta, scheme, base_path: path } as Record<string, string>,
      Check: withDefaults(
        { HTTP: checkPath ? url.replace(/\/$/, "") + rooted(checkPath) : url, Interval: "10s" },
        Check,
      ),
    },
    { signal, silenceMs },
  );
  return ID;
}
