// The entry of dist/command-script.js: the whole command line, for Node and Deno.
export { main } from "../main.ts";
