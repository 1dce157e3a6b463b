// Refuses a change of DATACENTERS that drops all existing datacenters. Each name has its own Durable Object, so a
// renamed datacenter would seem to be empty. The object with the default name keeps a list of the Worker's other
// datacenters, whether or not it is one itself. A new object asks there before it starts.
import { OperationalError } from "../../../src/types/error.ts";
import type { SqlStorage } from "../object-state.ts";
import { createTables, readMeta, writeMeta } from "../storage/schema.ts";
import { datacentersOf, DEFAULT_DATACENTER, type Environment, objectOf } from "../worker-variables.ts";

const NAMES_URL = "https://object.internal/object/names?";
const OTHERS = "other-datacenters";
const CONFLICT = 409;

/** Adds `name`, unless none of the existing datacenters is `listed`. Returns those in that case, and otherwise "". */
function add(sql: SqlStorage, name: string, listed: readonly string[]): string {
  const others = String(readMeta(sql, OTHERS) ?? "")
    .split(",")
    .filter(Boolean);
  const known = readMeta(sql, "datacenter") === undefined ? others : [DEFAULT_DATACENTER, ...others];
  if (known.length > 0 && !known.some((each) => listed.includes(each))) return known.join();
  if (name !== DEFAULT_DATACENTER && !others.includes(name)) writeMeta(sql, OTHERS, [...others, name].join());
  return "";
}

/** Answers a new object. Null for any other request. */
export function answerNewName({ url }: Request, sql: SqlStorage): Response | null {
  if (!url.startsWith(NAMES_URL)) return null;
  createTables(sql);
  const query = new URL(url).searchParams;
  const hidden = add(sql, query.get("new") ?? "", (query.get("listed") ?? "").split(","));
  return hidden === "" ? new Response(null, { status: 204 }) : new Response(hidden, { status: CONFLICT });
}

async function addThere(environment: Environment, name: string, listed: readonly string[]): Promise<string> {
  const query = new URLSearchParams({ new: name, listed: listed.join() });
  const reply = await objectOf(environment, DEFAULT_DATACENTER).fetch(new Request(`${NAMES_URL}${query}`));
  if (reply.status === 204 || reply.status === CONFLICT) return reply.text();
  throw new OperationalError("refused", "The Worker's list of datacenters could not be read: try again");
}

/** Call it before a datacenter is created. @throws OperationalError if it would take the place of all existing ones. */
export async function addName(sql: SqlStorage, environment: Environment, name: string): Promise<void> {
  const listed = datacentersOf(environment);
  const hidden = name === DEFAULT_DATACENTER ? add(sql, name, listed) : await addThere(environment, name, listed);
  if (hidden === "") return;
  throw new OperationalError(
    "conflict",
    `This Worker's data is in the datacenter ${hidden}, and ${name} would be empty. Change DATACENTERS back. ` +
      `Or set it to "${listed.join()},${hidden}", move the data to ${name} with a snapshot, and then remove ${hidden}`,
  );
}
