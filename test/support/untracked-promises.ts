// Node's test runner follows every promise, to name the test that an uncaught error came from. That takes a fifth of the
// time of a cluster on a virtual clock. `npm test` loads this file first, to turn it off. Such an error then fails the
// file instead of the test; run the file on its own to see which.
import hooks from "node:async_hooks";

const { createHook } = hooks;
hooks.createHook = (callbacks) => createHook({ ...callbacks, trackPromises: false });
