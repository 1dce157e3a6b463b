// The error of a request that could not be routed.

/** Nothing was sent, because the rules or the instances could not be read, or the rules cannot be obeyed. */
export class RoutingError extends Error {
  override readonly name: string = "RoutingError";
}

/** An error's message, without the name of its class. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
