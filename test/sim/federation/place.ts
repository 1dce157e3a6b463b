// A datacenter as the cross-datacenter checks see it: its machines and its committed log.
import type { Reference } from "../check/reference.ts";
import type { World } from "../world.ts";

export interface SimDatacenter {
  readonly world: World;
  readonly reference: Reference;
}
