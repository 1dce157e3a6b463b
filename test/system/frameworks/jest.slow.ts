// CommonJS programs can `require` the client: in Jest, which has its own loader, on each runtime, and in bundles.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { build } from "esbuild";
import { type AgentProcess, runtimeCommand, RUNTIMES, startAgent, temporaryDir } from "../../support/process.ts";
import { succeed } from "../package/built-package.ts";
import { leadingProgram, ownClientProgram, undefinedOptionsProgram } from "../package/typed-programs.ts";
import { writeFiles } from "./manual.ts";
import { installProject } from "./project.ts";

const PACKAGES = [
  "jest@30.5.2",
  "jest-environment-jsdom@30.5.2",
  "jest-fixed-jsdom@0.0.11",
  "ts-jest@29.4.16",
  "typescript@5.9.3",
  "typescript-7@npm:typescript@7.1.2",
];

const FILES = {
  "loads.test.js": `const plain = require("proconsul/client");
test("the entry points share their classes, and can be mocked", () => {
  for (const entry of ["admin", "routing"]) expect(require("proconsul/client/" + entry).ClientError).toBe(plain.ClientError);
  expect(typeof require("proconsul/hono").consul(plain.createClient())).toBe("function");
  jest.spyOn(plain, "createClient").mockReturnValue("fake");
  expect(plain.createClient()).toBe("fake");
  expect(jest.createMockFromModule("proconsul/client").createClient()).toBeUndefined();
});`,
  "calls.test.js": `const { createClient, text } = require("proconsul/client/routing");
test("the client works", async () => {
  const consul = createClient({ address: process.env.AGENT });
  expect((await consul.txn([{ KV: { Verb: "set", Key: "a", Value: new TextEncoder().encode("1") } }])).ok).toBe(true);
  expect((await consul.kv.follow("a", text).ready()).value).toBe("1");
  await consul.kv.entry("a", text).update((value) => value + "2");
  for await (const { value } of consul.kv.follow("a", text).changes()) if (value === "12") break;
  await (await consul.lock("lock")).release();
  // This route loads the engine for regular expressions.
  expect(await (await consul.discover("front").fetch("/v1/kv/a?raw")).text()).toBe("12");
  await consul.close();
}, 180000);`,
  "typed.test.ts": `import { expect, jest, test } from "@jest/globals";
import { type Client, createClient } from "proconsul/client/admin";
test("the types fit Jest's mocks", async () => {
  const consul: Client = createClient();
  jest.spyOn(consul, "lead").mockResolvedValue();
  jest.spyOn(consul.acl, "logout").mockResolvedValue();
  jest.mocked(consul).lead.mockResolvedValue();
  jest.mocked(consul).acl.logout.mockResolvedValue();
  await consul.lead("a", ({ fence }) => fence);
  expect(jest.mocked(consul.lead).mock.calls[0][0].trim()).toBe("a");
  // @ts-expect-error
  expect(consul.nothing).toBeUndefined();
});`,
  "tsconfig.json": JSON.stringify({
    compilerOptions: { strict: true, target: "es2022", module: "commonjs", esModuleInterop: true },
  }),
  "both.cjs": `const required = [require("proconsul/client"), require("proconsul/client/admin"), require("proconsul/client/routing")];
import("proconsul/client").then(({ ClientError }) => console.log(required.map((each) => each.ClientError === ClientError).join()));`,
  "own.cts": ownClientProgram("proconsul/client"),
  "leading.cts": leadingProgram("proconsul/client/admin"),
  "options.cts": undefinedOptionsProgram("proconsul/client/admin"),
  "mixed.mts": `import type { Client } from "proconsul/client";
import { fake } from "./own.cjs";
export const client: Client = fake;`,
};

describe("require", () => {
  let dir: ReturnType<typeof temporaryDir>;
  let agent: AgentProcess;
  before(async () => {
    dir = temporaryDir();
    await installProject(dir.path, "commonjs", PACKAGES);
    writeFiles(dir.path, FILES);
    agent = await startAgent();
    const Routes = [{ Match: { HTTP: { PathRegex: "/v1/.*" } }, Destination: { Service: "keys" } }];
    for (const [path, body] of [
      [
        "catalog/register",
        { Node: "other", Address: "127.0.0.1", Service: { Service: "keys", Port: agent.ports.http } },
      ],
      ["config", { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } }],
      ["config", { Kind: "service-router", Name: "front", Routes }],
    ] as const)
      assert.equal((await agent.send("PUT", `/v1/${path}`, body)).status, 200);
  });
  after(async () => {
    await agent?.terminate();
    dir?.remove();
  });

  const node = (line: string) => succeed(["node", ...line.split(" ")], dir.path, { AGENT: agent.base });
  const jest = (line: string) =>
    node(`node_modules/jest/bin/jest.js --runInBand --no-watchman --cacheDirectory=cache ${line}`);

  test("Jest runs the client without any configuration", () => jest("loads.test calls.test"));
  test("Jest loads the client in jsdom, which has no fetch", () => jest("--env=jsdom loads.test"));
  test("Jest runs the client in a jsdom with fetch", () => jest("--env=jest-fixed-jsdom calls.test"));
  test("ts-jest finds the types", () => jest("--preset=ts-jest typed.test"));

  for (const compiler of ["typescript/bin/tsc", "typescript-7/bin/tsc --ignoreConfig"])
    test(`CommonJS and ES modules have the same types, with ${compiler.split("/")[0]}`, () =>
      node(
        `node_modules/${compiler} --noEmit --strict --exactOptionalPropertyTypes --module node16 --target es2022 --types node mixed.mts leading.cts options.cts`,
      ));

  for (const runtime of RUNTIMES)
    test(`on ${runtime}, require and import give the same classes`, async () =>
      assert.equal(await succeed([...runtimeCommand(runtime), "both.cjs"], dir.path), "true,true,true\n"));

  test("in a bundle, also with Wrangler's conditions, require and import give the same classes", async () => {
    for (const conditions of [undefined, ["workerd", "worker", "browser"]]) {
      await build({
        entryPoints: [join(dir.path, "both.cjs")],
        outfile: join(dir.path, "bundle.js"),
        bundle: true,
        conditions,
        logLevel: "error",
      });
      assert.equal(await node("bundle.js"), "true,true,true\n");
    }
  });
});
