// The error that every kind of write shares.

/** Someone else has changed the record since it was read. */
export class EditConflict extends Error {}
