// A datacenter that `init` set up, with backups to a folder, for the views of alerts, backups, invitations and doctor.
import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { buildPage } from "../../scripts/page.ts";
import { type Answer, Machine } from "../features/setup/machines.ts";

/** It would show as an image, and break the security policy, if the page took it for HTML. */
export const HOSTILE = "<img src=x onerror=alert(1)>";

export interface Operations {
  readonly server: Machine;
  /** The management token. */
  readonly token: string;
  readonly base: string;
  /** Sends a request with the management token, and returns the parsed reply. */
  send(method: string, path: string, body?: object): Promise<Answer["json"]>;
  tokenWith(rules: string): Promise<string>;
  /** Puts a file in the archive's place, and returns the function that mends it. */
  breakArchive(): Promise<() => void>;
}

export async function startOperations(t: Pick<TestContext, "after">): Promise<Operations> {
  await buildPage();
  const server = await Machine.create(t as TestContext, "server-1");
  const ran = await server.init();
  assert.equal(ran.code, 0, ran.err);
  const [archive, key_file] = [join(server.dir, "archive"), join(server.dir, "backup.key")];
  mkdirSync(archive);
  writeFileSync(key_file, (await server.run(["keygen"])).out, { mode: 0o600 });
  const settings = { ui_config: { enabled: true }, backup: { to: pathToFileURL(archive).href, key_file, every: "1s" } };
  writeFileSync(join(server.configDir, "own.json"), JSON.stringify(settings));
  server.start();
  const { token } = server;
  await server.untilNodes(token, ["server-1"]);
  const send = async (method: string, path: string, body?: object) => {
    const { status, text, json } = await server.api(method, path, token, body);
    assert.equal(status, 200, `${path}: ${text}`);
    return json;
  };
  let policies = 0;
  return {
    server,
    token,
    base: `http://127.0.0.1:${server.ports.http}`,
    send,
    async tokenWith(Rules: string): Promise<string> {
      const { Name } = await send("PUT", "acl/policy", { Name: `policy-${++policies}`, Rules });
      return (await send("PUT", "acl/token", { Policies: [{ Name }] })).SecretID;
    },
    async breakArchive(): Promise<() => void> {
      renameSync(archive, `${archive}.away`);
      writeFileSync(archive, "");
      await send("PUT", "kv/after-the-break", {});
      return () => {
        rmSync(archive);
        renameSync(`${archive}.away`, archive);
      };
    },
  };
}
