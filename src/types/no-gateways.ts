// What each attempt to use one of the mesh's gateways is told.

/** A sentence without its full stop. */
export const INSTEAD_OF_GATEWAYS = "The manual's page docs/way-in.md shows what to use instead";

/** It ends a sentence. */
export const NO_GATEWAYS: string = `there are no gateways. ${INSTEAD_OF_GATEWAYS}`;
