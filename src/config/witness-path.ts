// The URL path at which a Worker serves a witness. It has its own file, so that the Worker's code that routes requests
// can import it without loading the parsers of settings.

/** The path between the Worker's address and the datacenter name. */
export const WITNESS_PREFIX = "/witness/";
