// The commands, with real files, against an agent in this process or at an address.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { runCli } from "../../support/commands.ts";
import { temporaryDir } from "../../support/eventually.ts";

const io = nodeCliIo([], { version: "0.0.0", revision: "", buildDate: "" }, async () => 1);
export const ACL = {
  acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root", agent: "root" } },
};

export async function site(t: TestContext, files: Record<string, string>) {
  const agent = await startTestAgent({ config: ACL });
  const { path: root, remove } = temporaryDir();
  t.after(() => agent.close().then(remove));
  const write = (more: Record<string, string | null>, dir = "infra"): void => {
    mkdirSync(join(root, dir), { recursive: true });
    for (const [name, content] of Object.entries(more)) {
      const path = join(root, dir, name);
      mkdirSync(dirname(path), { recursive: true });
      if (content === null) rmSync(path);
      else writeFileSync(path, content);
    }
  };
  write(files);
  const state = {
    writes: 0,
    terminal: "",
    answer: async () => false,
    env: { CONSUL_HTTP_TOKEN: "root" } as Record<string, string>,
    agent,
  };
  /** A word that begins with ./ is a path in the site's folder. */
  const run = async (line: string): Promise<{ code: number; output: string }> => {
    let output = "";
    const print = (text: string | Uint8Array): void => void (output += Buffer.from(text));
    state.writes = 0;
    const fetch = (url: string, init?: RequestInit) => {
      if (init?.method !== "GET" && !url.includes("/internal/")) state.writes += 1;
      return (state.env["CONSUL_HTTP_ADDR"] ? globalThis : state.agent).fetch(url, init);
    };
    const args = line.split(" ").map((word) => word.replace(/^\.\//, `${root}/`));
    const code = await runCli({
      ...io,
      args,
      env: state.env,
      stdout: print,
      stderr: print,
      fetch,
      confirm: () => state.answer(),
      isTerminal: (stream) => stream === state.terminal,
    });
    return { code, output };
  };
  const type = async (line: string, wanted = 0): Promise<string> => {
    const { code, output } = await run(line);
    assert.equal(code, wanted, `${line}\n${output}`);
    return output;
  };
  const stops = async (line: string, why: RegExp): Promise<void> => {
    assert.match(await type(line, 1), why);
    assert.equal(state.writes, 0, line);
  };
  /** Makes `dir` the top of a git repository with that remote. */
  const clone = (url: string, dir: string): void =>
    write({ ".git/config": `[core]\n\tbare = false\n[remote "origin"]\n\turl = ${url}\n` }, dir);
  /** Sends a request as a person would, and returns the parsed answer. */
  const call = async (method: string, path: string, body?: unknown) => {
    const address = state.env["CONSUL_HTTP_ADDR"];
    const init = {
      method,
      body: JSON.stringify(body),
      headers: { "X-Consul-Token": state.env["CONSUL_HTTP_TOKEN"] ?? "" },
    };
    const response = await (address ? fetch(`${address}/v1/${path}`, init) : state.agent.fetch(`/v1/${path}`, init));
    const text = await response.text();
    assert.ok(response.ok || response.status === 404, `${method} ${path}: ${text}`);
    return response.ok && text !== "" ? JSON.parse(text) : null;
  };
  return { root, write, run, type, stops, clone, call, state };
}
