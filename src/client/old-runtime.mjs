// The one check of the runtime's version, for the client, the library and the command. It is JavaScript and imports
// nothing, so that a Node that cannot read TypeScript can run it too (scripts/setup.mjs).

/** As in package.json's `engines`. Bun and Deno also claim a version of Node, so they come first. */
const OLDEST = { Bun: "1.5", Deno: "2.9.10", Node: "26" };

/** `localeCompare` could do this, but its first call takes several milliseconds. */
const sortable = (version) => version.replace(/\d+/g, (digits) => digits.padStart(6, "0"));

/** Returns the line that says what to install. Null on a current Node, Bun or Deno, and on any other runtime. */
function tooOld() {
  const versions = globalThis.process?.versions;
  // Workers and the polyfills of bundlers claim a version of Node that says nothing about them. They name no V8.
  if (!versions?.v8) return null;
  const name = Object.keys(OLDEST).find((each) => versions[each.toLowerCase()]);
  const version = name && versions[name.toLowerCase()];
  if (!version || sortable(version) >= sortable(OLDEST[name])) return null;
  if (globalThis.navigator?.userAgent === "Cloudflare-Workers") return null;
  return `Proconsul needs ${name} ${OLDEST[name]} or later, and this is ${name} ${version}. Upgrade ${name}.`;
}

/** @throws Error with that line, if there is one */
export function refuseOldRuntime() {
  const line = tooOld();
  if (line) throw new Error(line);
}

/** Prints that line and exits with 1, if there is one. */
export function exitOnOldRuntime() {
  const line = tooOld();
  if (!line) return;
  console.error(line);
  globalThis.process.exit(1);
}
