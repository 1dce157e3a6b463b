// A witness's path. It has its own file, so that a Worker's front does not load the parsers of settings with it.

/** The path between the Worker's address and the datacenter name. */
export const WITNESS_PREFIX = "/witness/";
