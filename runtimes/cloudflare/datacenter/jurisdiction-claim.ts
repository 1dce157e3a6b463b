// Refuses a change of PROCONSUL_JURISDICTION. The same name leads to a different Durable Object in each jurisdiction,
// so after a change the datacenter would seem to be empty. Therefore a new object first claims its datacenter at the
// object of that name without a jurisdiction. That object either is the datacenter itself, or stores only which
// jurisdiction has it.
import { OperationalError } from "../../../src/types/error.ts";
import type { ObjectState, SqlStorage } from "../object-state.ts";
import { createTables, readMeta, writeMeta } from "../storage/schema.ts";
import { type Environment, unrestricted } from "../worker-variables.ts";
import { addName } from "./known-names.ts";

const CLAIM_URL = "https://object.internal/object/claim/";
const NAME = "jurisdiction";
const CONFLICT = 409;

/** Answers another object's claim. Null for any other request. */
export function answerClaim({ url }: Request, sql: SqlStorage): Response | null {
  if (!url.startsWith(CLAIM_URL)) return null;
  createTables(sql);
  const claimed = url.slice(CLAIM_URL.length);
  const holder = readMeta(sql, NAME) ?? (readMeta(sql, "datacenter") === undefined ? claimed : "");
  if (holder !== claimed) return new Response(String(holder), { status: CONFLICT });
  writeMeta(sql, NAME, claimed);
  return new Response(null, { status: 204 });
}

/**
 * Returns the datacenter that an object holds. A new object becomes the one that it was asked for.
 * @throws OperationalError if that is in another jurisdiction, or has another name
 */
export async function ownDatacenter(
  { id }: ObjectState,
  sql: SqlStorage,
  environment: Environment,
  asked: string | null,
): Promise<string> {
  const stored = readMeta(sql, "datacenter");
  if (typeof stored === "string") return stored;
  if (asked === null) throw new OperationalError("invalid-request", "the object has no datacenter yet");
  const { DATACENTER, PROCONSUL_JURISDICTION: configured } = environment;
  // During a deployment, the Worker may have chosen this object by another setting.
  const own = configured && String(DATACENTER.idFromName(asked)) === String(id) ? configured : (id.jurisdiction ?? "");
  const holder = own === "" ? String(readMeta(sql, NAME) ?? "") : await claim(environment, asked, own);
  if (holder !== own)
    throw new OperationalError(
      "conflict",
      `The datacenter ${asked} was created ${holder === "" ? "without a jurisdiction" : `in the jurisdiction "${holder}"`}, and its data is intact. ` +
        "Change PROCONSUL_JURISDICTION back. To move it, restore a snapshot into a Worker with another name",
    );
  await addName(sql, environment, asked);
  writeMeta(sql, "datacenter", asked);
  return asked;
}

/** Returns the jurisdiction that has the datacenter, or "" for none. */
async function claim(environment: Environment, datacenter: string, jurisdiction: string): Promise<string> {
  const objects = unrestricted.get(environment)!;
  const reply = await objects.get(objects.idFromName(datacenter)).fetch(new Request(CLAIM_URL + jurisdiction));
  if (reply.status === 204) return jurisdiction;
  if (reply.status === CONFLICT) return reply.text();
  throw new OperationalError(
    "refused",
    "The object without a jurisdiction did not say whether it has this datacenter: try again",
  );
}
