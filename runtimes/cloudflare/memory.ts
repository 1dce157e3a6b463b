// Divides an isolate's memory. The object shares it with the Worker in front, and maybe with other objects.
// https://developers.cloudflare.com/workers/platform/limits/#memory
import { OperationalError } from "../../src/types/error.ts";
import type { MemoryBudget } from "../../src/util/memory-budget.ts";
import type { Environment } from "./worker-variables.ts";

const ISOLATE_MB = 128;
const MIB = 1024 * 1024;

/** The budget of a datacenter's object. The rest is for code and requests. @throws OperationalError */
export function memoryOf({ MEMORY_MB = "" }: Pick<Environment, "MEMORY_MB">): MemoryBudget {
  const bytes = (MEMORY_MB === "" ? ISOLATE_MB : Number(MEMORY_MB)) * MIB;
  if (!(bytes >= MIB && bytes < Infinity))
    throw new OperationalError("invalid-request", `MEMORY_MB must be a number of megabytes, such as ${ISOLATE_MB}`);
  return { cacheBytes: bytes * (3 / 32), heldBytes: bytes * (5 / 8) };
}
