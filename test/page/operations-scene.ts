// A datacenter that `init` set up, with backups and receivers, for the views of alerts, backups, invitations and doctor.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { buildPage } from "../../scripts/page.ts";
import { type Answer, Machine } from "../features/init/machines.ts";

/** It would show as an image, and break the security policy, if the page took it for HTML. */
export const HOSTILE = "<img src=x onerror=alert(1)>";

/** The receivers of alerts, on one port. */
export interface Receivers {
  /** The `alerts` block that names them. */
  readonly settings: { receivers: { name: string; url: string }[]; after: string; clear_after: string };
  /** The status with which each answers. */
  readonly statuses: Record<string, number>;
  /** "name body" for each request so far. */
  readonly got: string[];
}

export async function startReceivers(t: Pick<TestContext, "after">): Promise<Receivers> {
  const statuses: Record<string, number> = { ops: 200, pager: 503, tickets: 410 };
  const got: string[] = [];
  const listener = createServer(async (request, response) => {
    const name = request.url!.slice(1);
    got.push(`${name} ${await textOf(request)}`);
    response.writeHead(statuses[name]!).end();
  }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => void listener.close().closeAllConnections());
  const { port } = listener.address() as AddressInfo;
  const receivers = Object.keys(statuses).map((name) => ({ name, url: `http://127.0.0.1:${port}/${name}` }));
  return { settings: { receivers, after: "0s", clear_after: "0s" }, statuses, got };
}

export interface Operations {
  readonly receivers: Receivers;
  /** Registers the only instance of a service, with this status. */
  report(service: string, status: "passing" | "critical"): Promise<unknown>;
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
  const archive = join(server.dir, "archive");
  const key_file = join(server.dir, "backup.key");
  mkdirSync(archive);
  writeFileSync(key_file, (await server.run(["keygen"])).out, { mode: 0o600 });
  const receivers = await startReceivers(t);
  const settings = {
    ui_config: { enabled: true },
    alerts: receivers.settings,
    backup: { to: pathToFileURL(archive).href, key_file, every: "1s" },
  };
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
    receivers,
    report: (Service, Status) =>
      send("PUT", "catalog/register", {
        Node: "db-1",
        Address: "10.4.1.9",
        Service: { Service },
        Check: { Name: Service, ServiceID: Service, Status, Output: "connection refused" },
      }),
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
