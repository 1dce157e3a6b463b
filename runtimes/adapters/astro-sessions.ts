// `proconsul/astro-sessions`: a session driver for Astro (https://docs.astro.build/en/guides/sessions/). Astro names an
// item after the session's cookie, and never deletes one that is abandoned. So names are hashed, and items expire.
import { sha256 } from "../../src/client/sha256.ts";
import unstorageDriver, { type DriverOptions } from "./unstorage-driver.ts";

const DEFAULT_TTL_SECONDS = 30 * 86_400;

/** The methods that Astro calls. An outage or a missing permission throws `ClientError`. */
export interface AstroSessionDriver {
  getItem(id: string): Promise<string | null>;
  setItem(id: string, value: string): Promise<void>;
  removeItem(id: string): Promise<void>;
}

/** Makes a driver. `base` defaults to "auth/astro", and `ttl` to 30 days. @throws for an invalid option */
export default function astroSessions(options?: Partial<DriverOptions>): AstroSessionDriver {
  const base = options?.base ?? "auth/astro";
  const driver = unstorageDriver({ ...options, base, ttl: options?.ttl ?? DEFAULT_TTL_SECONDS });
  return {
    getItem: async (id) => driver.getItem(await sha256(id)),
    setItem: async (id, value) => driver.setItem(await sha256(id), value),
    removeItem: async (id) => driver.removeItem(await sha256(id)),
  };
}
