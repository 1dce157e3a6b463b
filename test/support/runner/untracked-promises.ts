// Node's test runner follows every promise, to name the test that an uncaught error came from. That takes up to a third of
// the time of a cluster on a virtual clock. The runner loads this file first, to turn it off. Such an error then fails
// the process instead of the test; run the file with `node --test` to see which.
import hooks from "node:async_hooks";

const { createHook } = hooks;
hooks.createHook = (callbacks) => createHook({ ...callbacks, trackPromises: false });
