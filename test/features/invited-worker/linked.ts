// Steps that the tests of copies and of linked Workers share.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { runtimeCommand } from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import type { Edge } from "./edge.ts";
import { Machine } from "../init/machines.ts";

interface Start {
  flags?: string[];
  invitation?: string;
  settings?: object;
  isOld?: boolean;
}

/** Runs `init` on a new machine, and starts its agent. `isOld` uses 0.8.0. */
export async function started(t: TestContext, name: string, { flags = [], invitation, settings, isOld }: Start = {}) {
  const machine = await Machine.create(t, name);
  if (isOld) machine.command = [...runtimeCommand("node"), releasedTool()];
  const { code, out, err } = await machine.init(invitation, ...flags);
  assert.equal(code, 0, err);
  writeFileSync(join(machine.configDir, "more.json"), JSON.stringify({ ports: { grpc_tls: -1 }, ...settings }));
  machine.start();
  if (invitation === undefined)
    await machine.until(
      "it is in its catalog",
      async () => (await machine.api("GET", `catalog/node/${name}`, machine.token)).json,
    );
  return Object.assign(machine, { initSaid: out });
}

/** Runs a command that must succeed, and returns all that it printed. */
export async function type(machine: Machine, line: string, token = machine.token): Promise<string> {
  const { code, out, err } = await machine.run(line.split(" "), { env: { CONSUL_HTTP_TOKEN: token } });
  assert.equal(code, 0, `${line}: ${out}${err}`);
  return out + err;
}

export async function inviteEdge(server: Machine, edge: Edge): Promise<void> {
  await edge.deploy({
    PROCONSUL_INVITATION: await server.invite(server.token, "-datacenter=edge", `-worker=${edge.address}`),
  });
}

/** Waits until a token that is made at the server works at the follower, can write back, and ends there again. */
export async function follows(follower: Edge | Machine, server: Machine, token = server.token): Promise<void> {
  let made;
  const body = { Policies: [{ Name: "global-management" }] };
  await server.until("a token is made", async () => (made = (await server.api("PUT", "acl/token", token, body)).json));
  const { AccessorID, SecretID } = made;
  const key = `kv/probes/${AccessorID}`;
  await server.until("it works there", async () => (await follower.api("PUT", `${key}?dc=dc1`, SecretID, {})).json);
  assert.equal((await server.api("GET", key, token)).status, 200);
  for (const path of [key, `acl/token/${AccessorID}`]) await server.api("DELETE", path, token);
  await server.until(
    "it ends there",
    async () => (await follower.api("GET", "acl/token/self", SecretID)).status === 403,
  );
}
