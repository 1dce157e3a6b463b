// Tests the installed package on each runtime: its contents, its `proconsul` command and its exports.
import assert from "node:assert/strict";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../support/ports.ts";
import { runtimeCommand, RUNTIMES, startAgentProcess } from "../../support/process.ts";
import { AGENT_FROM_PARTS } from "./agent-from-parts.ts";
import { appEntryTests } from "./app-entries.ts";
import { type BuiltPackage, installBuiltPackage, runProgram } from "./built-package.ts";
import { honoVersionTests } from "./hono-versions.ts";
import { oldRuntimeTests } from "./refused-runtimes.ts";
import { routingTests } from "./routing-entry.ts";
import { releasedTypesTest } from "./released-types.ts";
import { workerProjectTests } from "./worker-project.ts";
import { checkStream } from "./xds-stream.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };

/** The first program on a page. */
const snippet = (page: string): string =>
  /```ts\n([\s\S]*?)```/.exec(readFileSync(join(root, page), "utf8"))?.[1] ?? "";
const embedding = snippet("docs/embedding.md");

describe("package", () => {
  let built: BuiltPackage;
  before(async () => {
    built = await installBuiltPackage();
    symlinkSync(join(root, "node_modules/@types"), join(built.dir, "node_modules/@types"));
  });
  after(() => built?.remove());
  appEntryTests(() => built);
  honoVersionTests(() => built);
  releasedTypesTest(() => built);
  oldRuntimeTests(() => built);
  routingTests(() => built);
  workerProjectTests(() => built);

  test("the package contains only the built files and the documentation", () => {
    const expected =
      /^(?:dist\/(?:[\w-]+\/)?[\w-]+(?:\.c?js|\.d\.c?ts)|(?:ARCHITECTURE|CHANGELOG|CONTRIBUTING|README|SECURITY)\.md|[\w/]+\/DESIGN\.md|docs\/[\w/-]+\.(?:md|png)|examples\/(?!.*(?:node_modules|\/\.(?!gitignore))).+|LICENSE|llms\.txt|dist\/LICENSES\.txt|monitoring\/[\w/.-]+|src\/http\/openapi\.json|(?:tools\/)?package\.json|systemd\/proconsul\.service)$/;
    assert.deepEqual(
      built.files.filter((path) => !expected.test(path)),
      [],
    );
    for (const path of [
      "dist/cli.js",
      "dist/index.js",
      "dist/index.d.ts",
      "src/http/openapi.json",
      "README.md",
      "LICENSE",
      "llms.txt",
      "monitoring/alerts.yml",
      "systemd/proconsul.service",
      // Deno looks for each workspace that an unpacked archive names.
      "tools/package.json",
    ])
      assert.ok(built.files.includes(path), path);
  });

  test("package: links in the README and the manual point to packaged files", () => {
    const pages = built.files.filter((path) => /^(?:docs\/.*|[A-Z]+)\.md$/.test(path));
    const links = [...pages, "llms.txt"].flatMap((page) => {
      const text = readFileSync(join(built.dir, "node_modules/proconsul", page), "utf8");
      return [...text.matchAll(/(?:\]\(|src=")(?!https?:|#)([^)"#\s]+)/g)].map(([, link]) => join(page, "..", link));
    });
    assert.ok(links.length > 100);
    assert.deepEqual(
      links.filter((link) => !existsSync(join(built.dir, "node_modules/proconsul", link))),
      [],
    );
  });

  test("the package has the licences of the code that it bundles", () => {
    const installed = (path: string): string => readFileSync(join(built.dir, "node_modules/proconsul", path), "utf8");
    const { dependencies } = JSON.parse(installed("package.json"));
    for (const name of [...Object.keys(dependencies), "hono", "preact"])
      assert.match(installed("dist/LICENSES.txt"), new RegExp(`^=+\\n${name}[ ,]`, "m"));
  });

  test("installing the package prints no warning", () => assert.equal(built.warnings, ""));

  test("package: every lazily loaded file can be imported", async () => {
    const chunks = built.files.filter((path) => /[-/][A-Z\d]{8}\.js$/.test(path));
    assert.ok(chunks.some((path) => path.startsWith("dist/k8s-")));
    const program = chunks.map((path) => `await import("./node_modules/proconsul/${path}");`).join("");
    const { code, err } = await runProgram(["node", "--input-type=module", "-e", program], built.dir);
    assert.equal(code, 0, err);
  });

  test("the installed package's command can be run by name", async () => {
    const { code, out } = await runProgram([join(built.dir, "node_modules/.bin/proconsul"), "version"], built.dir);
    assert.equal(code, 0);
    assert.match(out, new RegExp(`^Proconsul v${version.replaceAll(".", "\\.")}\n`));
  });

  for (const runtime of RUNTIMES) {
    test(`package: on ${runtime}, the command starts an agent and queries it`, async () => {
      const command = [...runtimeCommand(runtime), join(built.dir, "node_modules/proconsul/dist/cli.js")];
      const [grpcPort] = (await freePorts(1)) as [number];
      const agent = await startAgentProcess(command, { args: [`-grpc-port=${grpcPort}`] });
      try {
        assert.match(
          agent.log(),
          new RegExp(`Version: '${version.replaceAll(".", "\\.")}(\\+\\S+)?' .*\\b${runtime}\\)`),
        );
        const tool = (...words: string[]): ReturnType<typeof runProgram> =>
          runProgram([...command, ...words], built.dir, { CONSUL_HTTP_ADDR: agent.base });
        assert.deepEqual(await tool("kv", "put", "a/key", "some value"), {
          code: 0,
          out: "Success! Data written to: a/key\n",
          err: "",
        });
        assert.deepEqual(await tool("kv", "get", "a/key"), { code: 0, out: "some value\n", err: "" });
        assert.equal((await tool("kv", "get", "a/none")).code, 1);
        assert.match((await tool("members")).out, /^n1 .*alive/m);
        await checkStream(grpcPort);
        const wrong = await tool("agent", "-no-such-flag");
        assert.equal(wrong.code, 1);
        assert.match(wrong.err, /no-such-flag/);
      } finally {
        await agent.stop();
      }
    });

    test(`package: on ${runtime}, the exports embed an agent in another program`, async () => {
      const file = join(built.dir, `embedded-${runtime}.ts`);
      const withPage = AGENT_FROM_PARTS.replace('"-server",', '"-server", "-ui",').replace(
        "await http.close();",
        `const page = await running.fetch(new Request("http://localhost/ui/"));
if (!(await page.text()).includes("<title>")) throw new Error("the web page is missing");
await http.close();`,
      );
      writeFileSync(
        file,
        `${withPage.replaceAll("proconsul/node", `proconsul/${runtime}`).replaceAll("./data", `./data-${runtime}`)}
import { OperationalError } from "proconsul";
const { default: own } = await import("proconsul/package.json", { with: { type: "json" } });
console.log(own.version);
// One class, whichever entry it comes by.
const options = { address: "127.0.0.1", port: 0, connectionsPerClientMax: 1 };
const first = await listenHttp(() => Promise.reject(new Error("never asked")), options);
await listenHttp(running.handle, { ...options, port: first.port }).catch((error: unknown) => console.log(error instanceof OperationalError));
process.exit(0);
`,
      );
      // The second run finds the first run's data.
      for (let run = 1; run <= 2; run += 1) {
        const { code, out, err } = await runProgram([...runtimeCommand(runtime), file], built.dir);
        assert.equal(code, 0, err);
        assert.equal(out, `hello\n${version}\ntrue\n`);
      }
      // The manual's program opens the same directory, and ends by itself.
      const reading = embedding.replace(/^.*kv\.put.*$/m, "");
      assert.notEqual(reading, embedding);
      for (const program of [reading, embedding]) {
        writeFileSync(file, program.replace("/node", `/${runtime}`).replace("./data", `./data-${runtime}`));
        const ran = await runProgram([...runtimeCommand(runtime), file], built.dir);
        assert.deepEqual(ran, { code: 0, out: "hello\n", err: "" });
      }
    });
  }

  for (const page of ["README.md", "docs/client.md"])
    test(`package: the client example on ${page} prints its results and exits`, async () => {
      const command = [...runtimeCommand("node"), join(built.dir, "node_modules/proconsul/dist/cli.js")];
      const agent = await startAgentProcess(command);
      try {
        const tell = (path: string, body: object): Promise<Response> =>
          fetch(`${agent.base}/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
        await tell("agent/service/register", {
          Name: page === "README.md" ? "api" : "web",
          Address: "127.0.0.1",
          Port: Number(new URL(agent.base).port),
        });
        await tell("kv/flags/new-checkout", { on: true });
        const file = join(built.dir, "client.mts");
        writeFileSync(file, snippet(page).replace("http://127.0.0.1:8500", agent.base));
        const { code, out, err } = await runProgram([...runtimeCommand("node"), file], built.dir);
        assert.deepEqual([code, err], [0, ""]);
        assert.match(out, /^(200|404) [^]*(on: true|checkout is on)[^]* with fencing token \d+\n$/);
      } finally {
        await agent.stop();
      }
    });

  const strict = {
    target: "ES2023",
    strict: true,
    noEmit: true,
    skipLibCheck: false,
    exactOptionalPropertyTypes: true,
  };
  const typed = [
    {
      what: "on Node",
      program: `${embedding}\nimport "proconsul/bun";\nimport "proconsul/deno";\n`,
      options: { ...strict, module: "NodeNext", lib: ["ES2023", "DOM", "DOM.Iterable"], types: ["node"] },
    },
    {
      what: "for a browser, without Node's types",
      program: snippet("README.md"),
      options: { ...strict, module: "ESNext", moduleResolution: "Bundler", lib: ["ES2022", "DOM"], types: [] },
    },
    {
      what: "that assembles an agent from its parts",
      program: AGENT_FROM_PARTS,
      options: { ...strict, module: "NodeNext", lib: ["ES2023", "DOM", "DOM.Iterable"], types: ["node"] },
    },
  ];
  for (const { what, program, options } of typed)
    test(`the package's types pass strict checks in a program ${what}`, async () => {
      writeFileSync(join(built.dir, "program.ts"), program);
      writeFileSync(
        join(built.dir, "tsconfig.json"),
        JSON.stringify({ compilerOptions: options, files: ["program.ts"] }),
      );
      const { code, out } = await runProgram([join(root, "node_modules/.bin/tsc"), "-p", built.dir], built.dir);
      assert.equal(code, 0, out);
    });
});
