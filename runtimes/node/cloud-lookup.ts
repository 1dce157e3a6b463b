// Cloud auto-join for a real process. The code is loaded on first use.
import type { CloudQuery } from "../../src/config/cloud-join.ts";

/** Implements `Platform.discover`. */
export async function cloudLookup(query: CloudQuery): Promise<readonly string[]> {
  const { discover } = await import("../cloud/discover.ts");
  const { processHost } = await import("../cloud/process-host.ts");
  return discover(processHost(process.env), query);
}
