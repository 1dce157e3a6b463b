// The files that `new worker` writes.
import type { PackageSource } from "../../io.ts";

/** What differs between projects. */
export interface WorkerProject {
  readonly name: string;
  readonly source: PackageSource;
  /** Whether to bind every class in `OBJECTS`, and not only the datacenter's. */
  readonly hasAllObjects: boolean;
  /**
   * Whether the project lies inside a package manager's workspace. A workspace installs packages in a folder above the
   * project, so the project's settings cannot name their files.
   */
  readonly isInWorkspace: boolean;
}

/**
 * The Durable Object classes. Cloudflare finds a Worker's data by these names and tags, so they must stay the same as
 * in the repository's wrangler.toml.
 */
const OBJECTS = [
  { binding: "DATACENTER", name: "DatacenterObject", tag: "v1" },
  { binding: "CHECKER", name: "CheckerObject", tag: "v-checker" },
  { binding: "REPLICA", name: "ReplicaObject", tag: "v-replica" },
  { binding: "WITNESS", name: "WitnessObject", tag: "v-witness" },
];
const ARCHIVE = "vendor/proconsul.tgz";

const GITIGNORE = `node_modules/
.wrangler/
.yarn/install-state.gz
.dev.vars*
backup.key
.env*
# Other machines need the tarball, even if a rule further up ignores such files.
!/vendor/
!/vendor/*.tgz
`;
const NPM_SETTINGS = `# npm 12 refuses a package from a URL without these.
allow-git=root
allow-remote=root
`;
const PNPM_SETTINGS = `# Only pnpm reads this file.
packages: ["."]
ignoreWorkspaceRootCheck: true
# base_dir in wrangler.jsonc must be a real folder.
nodeLinker: hoisted
allowBuilds:
  esbuild: true
  workerd: true
`;
const YARN_SETTINGS = `# Only Yarn reads this file. base_dir in wrangler.jsonc must be a real folder.
nodeLinker: node-modules
`;

/** Returns the content of each file by its path. */
export function workerProject(project: WorkerProject): Map<string, string | Uint8Array> {
  const { name, source, hasAllObjects } = project;
  const objects = hasAllObjects ? OBJECTS : OBJECTS.slice(0, 1);
  const classes = objects.map((object) => object.name).join(", ");
  const files = new Map<string, string | Uint8Array>([
    ["package.json", packageJson(name, "url" in source ? source.url : `file:${ARCHIVE}`)],
    ["wrangler.jsonc", wranglerJson(project, objects)],
    ["src/index.ts", `export { default, ${classes} } from "proconsul/cloudflare";\n`],
    ["test/datacenter.test.js", TEST],
    ["infra/keys/flags/new-checkout", "false\n"],
    ["infra/env/staging/keys/flags/new-checkout", "true\n"],
    ["infra/env/production/.gitkeep", ""],
    ["README.md", readme(name)],
    [".gitignore", GITIGNORE],
  ]);
  if ("archive" in source) files.set(ARCHIVE, source.archive);
  // In a workspace, the installer's settings belong to the top folder.
  if (project.isInWorkspace) return files;
  files.set("pnpm-workspace.yaml", PNPM_SETTINGS).set(".yarnrc.yml", YARN_SETTINGS);
  if ("url" in source) files.set(".npmrc", NPM_SETTINGS);
  return files;
}

function packageJson(name: string, proconsul: string): string {
  const described = {
    // A workspace of Bun skips a project without a name. The suffix keeps it apart from its dependencies.
    name: `${name}-worker`,
    private: true,
    type: "module",
    scripts: {
      dev: "wrangler dev",
      deploy: "wrangler deploy",
      test: "node --test",
      plan: "proconsul plan infra",
      apply: "proconsul apply infra",
    },
    dependencies: { proconsul },
    devDependencies: { wrangler: "^4.180.0" },
    // npm and Bun each have a list of the install scripts that may run. Bun needs ours for a package from git.
    allowScripts: { esbuild: true, workerd: true },
    trustedDependencies: ["esbuild", "proconsul", "workerd"],
  };
  return `${JSON.stringify(described, null, 2)}\n`;
}

/** The Wrangler settings that keep Proconsul's modules out of one bundle. In a workspace, they are commented out. */
const SEPARATE_MODULES = [
  '"base_dir": "node_modules/proconsul/dist",',
  '"find_additional_modules": true,',
  '"rules": [{ "type": "ESModule", "globs": ["**/cloudflare/*.js"] }],',
];

const wranglerJson = ({ name, isInWorkspace }: WorkerProject, objects: typeof OBJECTS): string => `{
  "$schema": "node_modules/wrangler/config-schema.json",
  // The data belongs to this name. Under another one, the Worker starts empty.
  "name": "${name}",
  "main": "src/index.ts",
  "minify": true,
  "keep_names": false, // Without the names of functions, the upload is smaller.
  // The next three settings keep Proconsul's modules apart, which makes a cold start several times faster.
  // base_dir must be the package's real folder, not a link. In a workspace, that may be above this one.
${SEPARATE_MODULES.map((line) => `  ${isInWorkspace ? "// " : ""}${line}`).join("\n")}
  "compatibility_date": "2026-04-01",
  "compatibility_flags": [
    "global_fetch_strictly_public", // Health checks may call other Workers of the same account.
    "enable_request_signal", // A watch ends when its client disconnects.
    "new_module_registry" // A module is compiled when it is imported, not when the Worker starts.
  ],
  // Keeps the log. Cloudflare's own line for each request is left out, because a URL may hold a token.
  "observability": { "enabled": true, "logs": { "invocation_logs": false } },
  "vars": {
    // "CONFIG": "acl { enabled = true }",
    // "PROCONSUL_JURISDICTION": "eu",
    "DATACENTERS": "dc1"
  },
  // On the free plan, this restarts health checks after a daily quota was used up.
  // "triggers": { "crons": ["1 0 * * *"] },
  "durable_objects": {
    // Otherwise a busy datacenter keeps its old code and secrets for minutes. Repeat this in each environment.
    "code_update_strategy": { "mode": "immediate" },
    "bindings": [
${objects.map((object) => `      { "name": "${object.binding}", "class_name": "${object.name}" }`).join(",\n")}
    ]
  },
  "migrations": [
${objects.map((object) => `    { "tag": "${object.tag}", "new_sqlite_classes": ["${object.name}"] }`).join(",\n")}
  ]
}
`;

/** The test uses plain HTTP, because Node cannot import a package that Bun has installed from git. */
const TEST_IMPORTS = [
  'import assert from "node:assert/strict";',
  'import { test } from "node:test";',
  'import { createTestHarness } from "wrangler";',
];
const TEST = `${TEST_IMPORTS.join("\n")}

test("the datacenter keeps a key, and refuses a client without the secret", async (t) => {
  const token = crypto.randomUUID();
  const server = createTestHarness({
    workers: [{ configPath: "wrangler.jsonc", secrets: { PROCONSUL_TOKEN: token } }],
  });
  t.after(() => server.close());
  await server.listen();

  const headers = { "X-Consul-Token": token };
  await server.fetch("/v1/kv/app/color", { method: "PUT", body: "blue", headers });
  assert.equal(await (await server.fetch("/v1/kv/app/color?raw", { headers })).text(), "blue");
  assert.equal((await server.fetch("/v1/kv/app/color")).status, 403);
});
`;

const readme = (name: string): string => `# ${name}

A Proconsul datacenter on Cloudflare Workers. Wrangler and the tests need Node 26 or later.

\`\`\`sh
npm install           # or pnpm, yarn or bun
npm test
npx wrangler dev      # the API and the web UI, at http://localhost:8787
\`\`\`

## Deploy

\`\`\`sh
npx wrangler deploy
npx wrangler secret put PROCONSUL_TOKEN      # a long random text: openssl rand -hex 32
\`\`\`

The API answers 403 until the secret is set. Clients send it as their Consul token. If you replace it, deploy again.

## Settings

\`infra/\` holds the datacenter's settings. Each file in \`infra/keys/\` is a key.

\`\`\`sh
export CONSUL_HTTP_ADDR=localhost:8787      # or the deployed address, with the secret in CONSUL_HTTP_TOKEN
npx proconsul plan infra -env production    # shows what would change
npx proconsul apply infra -env production
npx proconsul apply infra -env staging      # with the files in infra/env/staging/ on top
\`\`\`

\`npm run plan\` and \`npm run apply\` do the same without an environment.
Routes, policies and external services go there too: see \`docs/plan-apply.md\` in Proconsul's package.

## Upgrade

1. Take the newer tarball from a release, or build it with \`npm run archive\` in a clone of Proconsul.
2. Put it into \`vendor/\` **under a new name,** because installers cache the old one. Delete the old tarball.
3. In \`package.json\`, set the dependency \`proconsul\` to \`file:vendor/NAME.tgz\`.
4. Run \`npm install\`, then deploy. The data stays.

Commit \`vendor/\` and the lock file, so that other machines can install the project.
Do not install \`proconsul\` by its name alone: it is not on the npm registry.
`;
