// Finds the datacenter for which `init` set a machine up, whatever the agent's flags and files say now.
import type { Agent } from "../../agent/agent.ts";
import { text } from "../../util/bytes.ts";
import { CA_FILE, FILES } from "../init/init-files.ts";

/** Undefined if that is unknown. */
export async function firstDatacenter({ config, platform }: Agent): Promise<string | undefined> {
  if (!config.tls.isManaged) return undefined;
  const { caFile } = config.tls.internalRpc;
  try {
    const settings = await platform.blobs.read(FILES.settings);
    const noted: unknown = settings && JSON.parse(text(settings)).datacenter;
    if (typeof noted === "string") return noted;
    // Earlier versions wrote the name only there.
    const written = platform.readSecretFile?.(`${caFile.slice(0, -CA_FILE.length)}init.hcl`);
    return /^datacenter = "([\w-]+)"$/m.exec(written ?? "")?.[1];
  } catch {
    // The operator may have moved or changed either file.
    return undefined;
  }
}
