// The entry point of `npm run sim`. It runs first because a bug must be planted before the source is loaded.
import module from "node:module";
import process from "node:process";

// The compile cache saves more than half of Node's start-up time. The other runtimes lack this function.
module.enableCompileCache?.();

process.on("uncaughtException", (error: NodeJS.ErrnoException) => {
  // Usage errors need no stack trace.
  console.error(error.code?.startsWith("ERR_PARSE_ARGS") === true ? `${error.message}. See --help` : error);
  process.exit(2);
});

const words = process.argv.slice(2);
const at = words.findIndex((word) => word === "--bug" || word.startsWith("--bug="));
if (words.includes("--bugs")) await import("./bugs/main.ts");
else if (words.includes("--small-clusters")) await import("./small-clusters/main.ts");
else if (at < 0) await import("./main.ts");
else {
  const word = words[at] as string;
  const isTwo = word === "--bug";
  const name = isTwo ? (words[at + 1] ?? "") : word.slice("--bug=".length);
  const { BUGS, bugNamed } = await import("./bugs/table.ts");
  const bug = bugNamed(name);
  if (name === "list") for (const each of BUGS) console.log(`${each.name.padEnd(34)}${each.what}`);
  else if (bug === undefined) throw new Error(`there is no bug ${name}: see --bug list`);
  else if (words.some((other) => /^--(?:jobs|runtime)\b/.test(other)))
    throw new Error("--bug works in this process alone: not with --jobs or --runtime");
  else {
    process.argv.splice(2 + at, isTwo ? 2 : 1);
    (await import("./bugs/plant.ts")).plant(bug);
    await import("./main.ts");
  }
}
