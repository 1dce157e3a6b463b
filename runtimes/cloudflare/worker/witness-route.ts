// The way to witnesses: `/witness/<datacenter>/…`, of datacenters that the Worker is to have one for.
import { WITNESS_PREFIX } from "../../../src/config/witness.ts";
import type { Environment } from "../settings.ts";

/** The datacenter whose witness a path is for, and what is called there; null for all other paths. */
export function witnessPathOf(path: string): { datacenter: string; path: string } | null {
  if (!path.startsWith(WITNESS_PREFIX)) return null;
  const rest = path.slice(WITNESS_PREFIX.length);
  const end = rest.indexOf("/");
  return end < 0 ? { datacenter: rest, path: "" } : { datacenter: rest.slice(0, end), path: rest.slice(end) };
}

/** Answers a call for a witness, which the Worker has let in; null when it is for something else. */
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
  return objects.get(objects.idFromName(datacenter), locationHint === "" ? {} : { locationHint }).fetch(request);
}
