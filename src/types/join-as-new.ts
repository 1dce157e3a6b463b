// The advice for a server whose copy of the store must not be used. An empty data directory would lose its keys too.

/** A server that finds this file in its data directory sets its copy of the store aside. */
export const JOIN_AS_NEW_FILE = "join-as-new";

/** The end of a sentence that begins with what the operator wants. */
export const JOIN_AS_NEW: string = `create an empty file ${JOIN_AS_NEW_FILE} in its data directory, and start it again`;
