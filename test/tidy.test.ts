// Checks the rules in CONTRIBUTING.md that can be automated: import order, file sizes, comments, forbidden strings, and
// consistency between package.json, the build and the folders.
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { commandEntry, commonJsEntries, libraryEntries } from "../tsup.config.ts";
import { filesOfTests, importsOf as loadedBy, reaches, suiteOf, SUITES } from "./support/suites.ts";

const root = fileURLToPath(new URL("../", import.meta.url));

/** Imports go only down this list. */
const ORDER: readonly string[] = [
  "runtimes",
  "index",
  "features",
  "doctor",
  "causes",
  "cli",
  "running-agent",
  "http",
  "agent",
  "server",
  "rpc",
  "host",
  "platform",
  "replicator",
  "endpoint",
  "check",
  "dns",
  "state",
  "acl",
  "config",
  "codec",
  "gossip",
  "raft",
  "client",
  "filter",
  "util",
  "version",
  "types",
];
/** The same for the files and folders of src/agent. */
const AGENT_ORDER: readonly string[] = [
  "watch",
  "actions",
  "agent.ts",
  "link-report.ts",
  "dns",
  "serving",
  "pool-events.ts",
  "client-role.ts",
  "role.ts",
  "peer-network.ts",
  "wan",
  "keys",
  "local",
  "pool",
  "acl",
  "recent-user-events.ts",
  "agent-tokens.ts",
  "telemetry",
  "http-exchange.ts",
  "unsupported-settings.ts",
  "agent-options.ts",
  "agent-part.ts",
];
/** Files whose types refer to each other. This figure only goes down. */
const IN_TYPE_CYCLES_MAX = 8;
/** The only packages that src uses, and where. */
const PACKAGES: Record<string, readonly string[]> = {
  "@bufbuild/protobuf": ["check", "features"],
  "@noble/hashes": ORDER,
  "@peculiar/asn1-csr": ["features"],
  "@peculiar/asn1-ecc": ["features"],
  "@peculiar/asn1-pkcs8": ["features"],
  "@peculiar/asn1-rsa": ["features"],
  "@peculiar/asn1-schema": ["features"],
  "@peculiar/asn1-x509": ["features"],
  hono: ["http", "features"],
  jose: ["features"],
  "node-diff3": ["util"],
  re2js: ["filter", "client"],
};
/** The files that every runtime's folder must have. */
const RUNTIME_FILES = ["dns.ts", "http.ts", "index.ts", "main.ts", "peers.ts"];
const RUNTIMES = ["node", "bun", "deno"];
const LINES_MAX = 500;
/** Exports without a doc comment, by folder: these figures only go down. */
const UNDOCUMENTED_MAX: Record<string, number> = {
  "runtimes/node": 10,
  runtimes: 1,
  "src/check": 10,
  "src/cli": 41,
  "src/client": 34,
  "src/codec": 1,
  "src/config": 20,
  "src/dns": 23,
  "src/endpoint": 41,
  "src/filter": 8,
  "src/host": 3,
  "src/http": 43,
  src: 10,
  "src/raft": 19,
  "src/rpc": 5,
  "src/server": 19,
  "src/state": 20,
  "src/types": 7,
  "src/util": 6,
};

interface Import {
  from: string;
  /** A file of the project, or a package. */
  to: string;
  typeOnly: boolean;
}

const read = (path: string): string => readFileSync(join(root, path), "utf8");

/** Lists a folder recursively, without wrangler's generated files. */
function filesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .map((name) => `${folder}/${name.replaceAll("\\", "/")}`)
    .filter((name) => !name.includes("/.wrangler"))
    .sort();
}
const sourcesIn = (folder: string): string[] => filesIn(folder).filter((name) => name.endsWith(".ts"));

const product = [...sourcesIn("src"), ...sourcesIn("runtimes")];
const imports = product.flatMap(importsOf);

function importsOf(from: string): Import[] {
  const text = read(from).replaceAll(/^\s*\/\/.*$/gm, "");
  const found = [
    ...text.matchAll(
      /^(?:import|export)\s+(type\s)?[^"';]*?from\s+"([^"]+)"|^import\s+()"([^"]+)"|\bimport\(\s*()"([^"]+)"\s*\)/gm,
    ),
  ];
  return found.map(([, type, named, , bare, , dynamic]) => {
    const written = (named ?? bare ?? dynamic) as string;
    const to = written.startsWith(".") ? join(dirname(from), written).replaceAll("\\", "/") : written;
    return { from, to, typeOnly: type !== undefined };
  });
}

/**
 * Returns "state" for src/state/commands/kv.ts, "index" for src/index.ts, "runtimes" for any runtime, and otherwise
 * null.
 */
function layerOf(path: string): string | null {
  if (path.startsWith("runtimes/")) return "runtimes";
  return /^src\/([\w-]+)/.exec(path)?.[1] ?? null;
}
const rankOf = (layer: string | null): number => ORDER.indexOf(layer ?? "");

test("every folder of src has a place in the import order", () => {
  const strangers = product.filter((path) => rankOf(layerOf(path)) === -1 && !path.endsWith(".d.ts"));
  assert.deepEqual(strangers, []);
});

test("imports follow the order of the folders, so the core never imports a feature", () => {
  const climbing = imports.filter(({ from, to }) => {
    const above = layerOf(from);
    const below = layerOf(to);
    return below !== null && above !== below && rankOf(below) <= rankOf(above);
  });
  assert.deepEqual(
    climbing.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("a feature imports only features that come earlier in the feature list", () => {
  const listed = /features: .* = \[([\w\s,]*)onDemand/.exec(read("src/features/all.ts"))![1]!.match(/\w+/g)!;
  // The feature `lockOut` is in the folder lock-out.
  const order = listed.map((name) => name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`));
  const rank = (path: string): number => order.indexOf(/^src\/features\/([\w-]+)\//.exec(path)?.[1] ?? "");
  const folders = readdirSync(join(root, "src/features")).filter((name) => !name.includes("."));
  assert.deepEqual(folders.toSorted(), order.toSorted());
  const wrong = imports.filter(({ from, to }) => rank(from) !== -1 && rank(to) > rank(from));
  assert.deepEqual(
    wrong.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("all imports within src/agent follow that folder's import order, including type imports", () => {
  const rank = (path: string): number => AGENT_ORDER.indexOf(path.split("/")[2]!);
  const inside = imports.filter(({ from, to }) => layerOf(from) === "agent" && layerOf(to) === "agent");
  const wrong = inside.filter(({ from, to }) => rank(from) === -1 || rank(to) < rank(from));
  assert.deepEqual(
    wrong.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("every import stays within the product, names an existing file and has its extension", () => {
  const lost = imports.filter(({ from, to }) => {
    if (!to.includes("/") || /^(?:@|node:)/.test(to) || to === from) return false;
    return layerOf(to) === null || !existsSync(join(root, to));
  });
  assert.deepEqual(
    lost.filter(({ to }) => !/^[a-z]/.test(to) || to.endsWith(".ts")).map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("src imports no runtime module, and imports each package only in the folders that may use it", () => {
  const wrong = imports.filter(({ from, to }) => {
    if (!from.startsWith("src/") || to.startsWith("src/") || to.startsWith("runtimes/")) return false;
    const name = /^(?:@[^/]+\/)?[^/]+/.exec(to)?.[0] ?? "";
    return !PACKAGES[name]?.includes(layerOf(from) ?? "");
  });
  assert.deepEqual(
    wrong.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("raft and gossip import neither Consul's record types nor each other", () => {
  const wrong = imports.filter(({ from, to }) => {
    if (layerOf(from) !== "raft" && layerOf(from) !== "gossip") return false;
    return (
      to !== "src/types/error.ts" && layerOf(to) !== layerOf(from) && layerOf(to) !== "util" && to.startsWith("src/")
    );
  });
  assert.deepEqual(
    wrong.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

test("the client imports nothing outside its folder but types, helpers and the version", () => {
  const allowed = ["client", "util", "version", "types"];
  // Only the routing client loads a package, and only for a route with a regular expression.
  const wrong = imports.filter(
    ({ from, to }) =>
      from.startsWith("src/client/") && from !== "src/client/routing/re2.ts" && !allowed.includes(layerOf(to) ?? ""),
  );
  assert.deepEqual(
    wrong.map(({ from, to }) => `${from} imports ${to}`),
    [],
  );
});

/** The groups of files that reach each other through these imports, by Tarjan's algorithm. */
function cyclesOf(edges: readonly Import[]): string[][] {
  const graph = Map.groupBy(edges, ({ from }) => from);
  const lowest = new Map<string, number>();
  const stack = [] as string[];
  const cycles = [] as string[][];
  const visit = (path: string): number => {
    if (lowest.has(path)) return lowest.get(path)!;
    const depth = stack.push(path) - 1;
    lowest.set(path, depth);
    for (const { to } of graph.get(path) ?? []) lowest.set(path, Math.min(visit(to), lowest.get(path)!));
    if (lowest.get(path) === depth) {
      const group = stack.splice(depth);
      for (const each of group) lowest.set(each, Infinity);
      if (group.length > 1) cycles.push(group);
    }
    return lowest.get(path)!;
  };
  for (const path of product) visit(path);
  return cycles;
}

test("runtime imports contain no cycle", () => {
  assert.deepEqual(cyclesOf(imports.filter(({ typeOnly }) => !typeOnly)), []);
});

test("type imports contain only a few cycles, each within one folder", () => {
  const cycles = cyclesOf(imports);
  assert.deepEqual(
    cycles.filter((group) => new Set(group.map(dirname)).size > 1),
    [],
  );
  assert.ok(cycles.flat().length <= IN_TYPE_CYCLES_MAX, JSON.stringify(cycles));
});

test("no file in src or runtimes is longer than 500 lines", () => {
  const long = product
    .map((path) => ({ path, lines: read(path).split("\n").length - 1 }))
    .filter(({ lines }) => lines > LINES_MAX);
  assert.deepEqual(long, []);
});

test("every non-test file begins with a comment that describes the file", () => {
  const others = ["test", "bench", "examples", "scripts"]
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap(sourcesIn);
  const silent = [...product, ...others.filter((path) => !path.endsWith(".test.ts"))].filter(
    (path) => !/^(?:#!.*\n)?\/[/*]/.test(read(path)),
  );
  assert.deepEqual(silent, []);
});

test("file names are kebab-case", () => {
  const all = [...product, ...sourcesIn("test")];
  assert.deepEqual(
    all.filter(
      (path) =>
        !/^(?:[a-z\d]+(?:-[a-z\d]+)*\/)+[a-z\d]+(?:-[a-z\d]+)*(?:\.(?:test|node\.test|slow|pure|d))?\.ts$/.test(path),
    ),
    [],
  );
});

test("tests that start agent processes run only under Node", () => {
  const starts = new Set(["test/support/subprocess.ts"]);
  const tests = sourcesIn("test");
  // A file also counts as starting agents if it imports one that does.
  for (let size = 0; size !== starts.size;) {
    size = starts.size;
    for (const path of tests)
      if (importsOf(path).some(({ to, typeOnly }) => !typeOnly && starts.has(to))) starts.add(path);
  }
  const thrice = [...starts].filter((path) => path.endsWith(".test.ts") && !path.endsWith(".node.test.ts"));
  assert.deepEqual(thrice, [], "name them *.node.test.ts");
});

test("every file with tests belongs to one command, or is imported by a file that does", () => {
  const files = filesOfTests();
  const loaded = new Set(files.flatMap(loadedBy));
  const hasTests = (path: string): boolean => /^import .*\b(?:test|describe)\b.* from "node:test"/m.test(read(path));
  assert.deepEqual(
    files.filter((path) => hasTests(path) && suiteOf(path) === null && !loaded.has(path)),
    [],
    "no command runs these: name them *.test.ts or *.slow.ts",
  );
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  for (const suite of SUITES) {
    const script = suite === "quick" ? "test" : `test:${suite}`;
    assert.equal(scripts[script], `node test/run.ts ${suite === "quick" ? "--runtime node" : `--suite ${suite}`}`);
  }
  assert.ok(read(".ci/run").includes(`for name in ${SUITES.join(" ")}; do wants`), ".ci/run lacks a suite");
});

test("test folders mirror the sources, or are suites that test/README.md lists", () => {
  const guide = read("test/README.md");
  const folders = new Set(sourcesIn("test").map((path) => dirname(path).slice("test/".length)));
  const lost = [...folders].filter((folder) => {
    const suite = /^(?:sim|support|system\/[^/]+)(?=\/|$)/.exec(folder)?.[0];
    if (suite !== undefined) return !guide.includes(`\`${suite}/\``);
    return !existsSync(join(root, /^(?:runtimes|page)(?:\/|$)/.test(folder) ? "" : "src", folder));
  });
  assert.deepEqual(lost, []);
});

test("no test file has a top-level beforeEach or afterEach, since files share a process", () => {
  assert.deepEqual(
    sourcesIn("test").filter((path) => /^(?:before|after)Each\(/m.test(read(path))),
    [],
    "use testWith from test/support/each-test.ts",
  );
});

test("every export has a comment", () => {
  const counts: Record<string, string[]> = {};
  for (const path of product) {
    const lines = read(path).split("\n");
    for (const [at, line] of lines.entries()) {
      if (!/^export (?:declare |abstract |async )*(?:function|class|const|interface|type) \*?\w/.test(line)) continue;
      if (/\*\/\s*$/.test(lines[at - 1] ?? "")) continue;
      const folder = dirname(path).split("/").slice(0, 2).join("/");
      (counts[folder] ??= []).push(`${path}:${at + 1} ${line.slice(0, 60)}`);
    }
  }
  const over = Object.entries(counts).filter(([folder, list]) => list.length > (UNDOCUMENTED_MAX[folder] ?? 0));
  assert.deepEqual(
    over.map(
      ([folder, list]) => `${folder}: ${list.length}, ${UNDOCUMENTED_MAX[folder] ?? 0} allowed: ${list.join(", ")}`,
    ),
    [],
  );
});

const comments = product.flatMap((path) =>
  read(path)
    .split("\n")
    .flatMap((line) => (/^\s*(?:\/\/|\/?\*)/.test(line) ? [{ path, line }] : [])),
);
const commentsWhere = (isWrong: (line: string) => boolean) =>
  comments.filter(({ line }) => isWrong(line)).map(({ path, line }) => `${path}: ${line.trim()}`);

test("comments wrap at 120 columns, like code", () => {
  assert.deepEqual(
    commentsWhere((line) => line.length > 120 && !/^\W*https:\S+$/.test(line)),
    [],
  );
});

test("every file named in a comment exists", () => {
  const all = [...product, ...["test", "bench", "scripts"].flatMap(sourcesIn), ...readdirSync(root)].map(
    (path) => `/${path}`,
  );
  const exists = (name: string) => all.some((path) => path.endsWith(`/${name}`));
  assert.deepEqual(
    commentsWhere((line) => !(line.match(/(?<![\w.*-])\w[\w/.-]*\.ts\b/g) ?? []).every(exists)),
    [],
  );
});

test("no two classes have the same name", () => {
  const names = product.flatMap((path) => read(path).match(/(?<=^(?:export )?(?:abstract )?class )\w+/gm) ?? []);
  assert.deepEqual(
    names.filter((name, at) => names.indexOf(name) !== at),
    [],
  );
});

test("no two files export a type of the same name, except where two entry points of the package do", () => {
  const exported = (path: string) =>
    new Set(read(path).match(/(?<=^export (?:abstract class|class|interface|type) )\w+/gm));
  const names = [...product, ...filesIn("page").filter((path) => /\.tsx?$/.test(path))].flatMap((path) => [
    ...exported(path),
  ]);
  assert.deepEqual(names.filter((name, at) => names.indexOf(name) !== at).sort(), [
    "CheckerObject",
    "Client",
    "DatacenterObject",
    "ReplicaObject",
    "Reply",
    "WitnessObject",
  ]);
});

test("no file contains a developer's local path or a package registry's host", () => {
  // Put together here, so that this file does not contain them.
  const forbidden = [
    ["/wo", "rk/"],
    ["/ro", "ot/"],
    ["/ho", "me/"],
    ["/Us", "ers/"],
    ["regis", "try.npmjs"],
    ["npm", "mirror"],
    ["regis", "try.yarnpkg"],
    ["jsr", ".io/@"],
  ].map((parts) => parts.join(""));
  const folders = ["page", "src", "runtimes", "test", "bench", "docs", "examples", "scripts"].filter((folder) =>
    existsSync(join(root, folder)),
  );
  const loose = readdirSync(root).filter((name) => /\.(?:md|ts|json|toml)$/.test(name));
  const text = [
    ...folders.flatMap(filesIn).filter((path) => /\.(?:tsx?|mjs|js|json|md|txt|html|sh|toml)$/.test(path)),
    ...loose,
    "site/package-lock.json",
    ".ci/run",
  ];
  const found = text.flatMap((path) => {
    const content = read(path);
    return forbidden.filter((word) => content.includes(word)).map((word) => `${path}: ${word}`);
  });
  assert.deepEqual(found, []);
});

test("the Bun and Deno folders have the required files, and only files that Node's folder also has", () => {
  const nodes = new Set(readdirSync(join(root, "runtimes/node")));
  for (const runtime of RUNTIMES) {
    const there = readdirSync(join(root, "runtimes", runtime));
    assert.deepEqual(
      RUNTIME_FILES.filter((name) => !there.includes(name)),
      [],
      `missing in runtimes/${runtime}`,
    );
    assert.deepEqual(
      there.filter((name) => !nodes.has(name)),
      [],
      `only in runtimes/${runtime}`,
    );
  }
});

test("in runtimes/node, only workarounds.ts asks which runtime runs it", () => {
  const asks =
    /"(?:Bun|Deno|Node)"|"(?:bun|deno)"|\b(?:Bun|Deno)\??[.:]\w|[{,] (?:Bun|Deno)\b[?,:]? ?[}{]|typeof (?:Bun|Deno)\b|process\.(?:versions|release|isBun)|navigator|RUNTIME_NAME/;
  // These only put the runtime's name or version into a text, or call its API in code that a fact has chosen.
  const onlyNames: Record<string, RegExp> = {
    "agent-instance.ts": /^ *name: "node" \| "bun" \| "deno";$/,
    "cli/import-module.ts": /\$\{process\.versions\.node\}/,
    "host/facts.ts": /RUNTIME_NAME\.toLowerCase|\$\{process\.versions\[name\]\}/,
    "tls/certificate-self-test.ts": /\$\{RUNTIME_NAME\}/,
    "tls/deno-relay.ts": /= Deno\.createHttpClient\(/,
  };
  const found = sourcesIn("runtimes/node")
    .map((path) => path.slice("runtimes/node/".length))
    .filter((name) => name !== "workarounds.ts")
    .flatMap((name) =>
      read(`runtimes/node/${name}`)
        .split("\n")
        .filter((line) => !/^\s*(?:\/\/|\/?\*|import )/.test(line) && asks.test(line) && !onlyNames[name]?.test(line))
        .map((line) => `${name}: ${line.trim()}`),
    );
  assert.deepEqual(found, [], "name the defect in runtimes/node/workarounds.ts, and ask for that fact");
});

test("only host/traits.ts asks what kind of host a platform is", () => {
  // To build a part on such a member, take it out first: `const { tables } = platform`.
  const asks = /\b(?:platform|timers)\.(?:tables|alarmAt|anchor|memory) [!=]== undefined/;
  assert.deepEqual(
    sourcesIn("src").filter((path) => asks.test(read(path))),
    [],
    "ask traitsOf(platform) for the trait that you mean",
  );
});

interface PackageFile {
  version: string;
  exports: Record<string, unknown>;
  bin: Record<string, string>;
  files: string[];
}

test("the package's exports, command and build agree", () => {
  const { exports, bin, files } = JSON.parse(read("package.json")) as PackageFile;
  const forRequire = (path: string): object => ({
    types: { require: `${path}.d.cts`, default: `${path}.d.ts` },
    ...Object.fromEntries(["module-sync", "module", "bun", "deno", "workerd"].map((name) => [name, `${path}.js`])),
    require: `${path}.cjs`,
  });
  const wanted = Object.keys(libraryEntries).map((name) => [
    name === "index" ? "." : `./${name}`,
    {
      types: `./dist/${name}.d.ts`,
      default: `./dist/${name}.js`,
      ...(commonJsEntries.includes(name) && forRequire(`./dist/${name}`)),
    },
  ]);
  assert.deepEqual(exports, {
    ...Object.fromEntries(wanted),
    "./openapi.json": "./src/http/openapi.json",
    "./package.json": "./package.json",
  });
  assert.deepEqual(bin, { proconsul: `dist/${Object.keys(commandEntry)[0]}.js` });
  assert.ok(files.includes("dist"));
  for (const path of [...Object.values(libraryEntries), ...Object.values(commandEntry)])
    assert.ok(existsSync(join(root, path)), path);
});

test("the tools have one copy of workerd, which is large", () => {
  const { packages } = JSON.parse(read("package-lock.json")) as { packages: object };
  const copies = Object.keys(packages).filter((path) => path.endsWith("/workerd"));
  assert.deepEqual(copies, ["node_modules/workerd"], "upgrade miniflare and wrangler together");
});

test("the agent reports the same version as package.json", () => {
  const { version } = JSON.parse(read("package.json")) as PackageFile;
  assert.equal(/VERSION = "([^"]+)"/.exec(read("src/version.ts"))?.[1], version);
});

test("each platform-neutral folder is type-checked without platform types", () => {
  const pure = [...read("src/tsconfig.pure.json").matchAll(/"(\w+)"(?=[^:]*\])/g)].map(([, name]) => name);
  const folders = [
    "types",
    "util",
    "filter",
    "causes",
    "raft",
    "gossip",
    "state",
    "dns",
    "check",
    "acl",
    "config",
    "endpoint",
    "codec",
  ];
  assert.deepEqual(
    folders.filter((name) => !pure.includes(name)),
    [],
  );
});

test("no build of a release is committed", () => {
  const builds = readdirSync(join(root, "test/system/upgrades")).filter((name) =>
    /\.(?:mjs|worker\.json)\.br$/.test(name),
  );
  assert.deepEqual(builds, [], "add the release to scripts/releases.ts instead");
});

test("npm run test:logic loads none of the packages that npm ci --ignore-scripts leaves out", () => {
  const folders = JSON.parse(read("package.json")).scripts["test:logic"].match(/test\/\w+\//g);
  const tools = new RegExp(
    `^(?:${Object.keys(JSON.parse(read("tools/package.json")).devDependencies).join("|")})(?:/|$)`,
  );
  const heavy = filesOfTests().filter((file) => suiteOf(file) === "quick" && reaches(file, tools));
  assert.ok(heavy.length > 0);
  assert.deepEqual(
    heavy.filter((file) => folders.some((folder) => file.startsWith(folder))),
    [],
  );
});
