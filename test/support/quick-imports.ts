// Node spends half of the time that it takes to load the sources on resolving their imports, because it looks at the disk
// and at package.json for each one. `npm test` loads this file first. A relative path to one of our files needs neither.
import { registerHooks } from "node:module";

const root = new URL("../../", import.meta.url).href;
const OWN_FILE = /^\.\.?\/[\w./-]+\.ts$/;

registerHooks({
  resolve(specifier, context, nextResolve) {
    const { parentURL } = context;
    if (!OWN_FILE.test(specifier) || !parentURL?.startsWith(root)) return nextResolve(specifier, context);
    return { url: new URL(specifier, parentURL).href, format: "module-typescript", shortCircuit: true };
  },
});
