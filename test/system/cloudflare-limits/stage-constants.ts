// What a stage and the test that starts it both know. The rest of a stage loads only in workerd.

/** Every stage begins at this midnight. */
export const START_MS: number = Date.UTC(2030, 0, 1);
/** The host that takes alerts and the calls of watches. */
export const HOOKS = "hooks.test";
/** The status of a host that never answers. */
export const HANGS = 0;
/** The secret of every stage. */
export const TOKEN = "a-long-secret-that-only-the-stage-knows-0123456789";
