// Routes `/witness/<datacenter>/…` to the witness of a datacenter listed in WITNESS_FOR.
import { WITNESS_PREFIX } from "../../../src/config/witness-path.ts";
import type { Environment } from "../worker-variables.ts";
import { survivingResets } from "./failed-object-calls.ts";

/** Splits a witness path into the datacenter and the call's path. Returns null for other paths. */
export function witnessPathOf(path: string): { datacenter: string; path: string } | null {
  if (!path.startsWith(WITNESS_PREFIX)) return null;
  const rest = path.slice(WITNESS_PREFIX.length);
  const end = rest.indexOf("/");
  return end < 0 ? { datacenter: rest, path: "" } : { datacenter: rest.slice(0, end), path: rest.slice(end) };
}

/** Passes an authenticated call to its witness. Returns null if the path is not a witness path. */
export function answerWitness(request: Request, path: string, environment: Environment): Promise<Response> | null {
  const datacenter = witnessPathOf(path)?.datacenter;
  if (datacenter === undefined) return null;
  const { WITNESS: objects, WITNESS_FOR = "", LOCATION_HINT: locationHint = "" } = environment;
  const isKnown = WITNESS_FOR.toLowerCase()
    .split(/[\s,]+/)
    .includes(datacenter);
  if (datacenter === "" || objects === undefined || !isKnown) {
    const why = `This Worker has no witness for a datacenter '${datacenter}': name it in WITNESS_FOR\n`;
    return Promise.resolve(new Response(why, { status: 404 }));
  }
  const place = locationHint === "" ? {} : { locationHint };
  return survivingResets(() => objects.get(objects.idFromName(datacenter), place)).fetch(request);
}
