// Reaches Consul during a migration. It uses `node:http`, because `fetch` rewrites paths and may send a write twice.
import { readFileSync } from "node:fs";
import { Agent as HttpAgent, type IncomingMessage, type RequestOptions } from "node:http";
import type { Agent } from "../../src/agent/agent.ts";
import { asciiFileText } from "../../src/config/file-text.ts";
import type { MigrationConfig } from "../../src/config/migration.ts";
import type { MigrationCode } from "../../src/features/migration/agent-migration.ts";
import type { ConsulTransport } from "../../src/features/migration/live/consul-api.ts";
import { startMigration } from "../../src/features/migration/live/index.ts";
import { unlessAborted } from "../../src/host/unless-aborted.ts";
import { OperationalError } from "../../src/types/error.ts";
import { tlsOptions } from "./cli/tls.ts";
import { httpCall, readReply } from "./http/client.ts";
import { readableError } from "./file-error.ts";
import { NO_RUNTIME_PROXY } from "./checks/proxy-environment.ts";
import { RESENDS_ON_BROKEN_CONNECTION } from "./workarounds.ts";

/**
 * The headers of Consul's reply that are passed on. The others describe the connection, or are set by the agent that
 * the client asked.
 */
const KEPT_HEADERS =
  /^(?:x-consul-.*|x-cache|x-content-type-options|content-type|content-security-policy|age|allow|location|retry-after|vary)$/;
const NOT_CONNECTED: ReadonlySet<unknown> = new Set(["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"]);
/** Consul limits the connections of one client, so few idle ones are kept. */
const IDLE_MAX = 32;

/** Starts the migration's code for an agent. */
export function loadMigration(agent: Agent): MigrationCode {
  const { migration } = agent.config;
  return startMigration(agent, migration === null ? null : consulTransport(migration));
}

function readAuthority(path: string): string {
  try {
    return asciiFileText(readFileSync(path));
  } catch (error) {
    // oxlint-disable-next-line preserve-caught-error -- the cause has the value, which may be a secret
    throw new Error(`migration.consul_ca_file: ${readableError(path, error).message}`);
  }
}

/** Sends requests to one Consul agent. */
export function consulTransport({ address, caFile }: Pick<MigrationConfig, "address" | "caFile">): ConsulTransport {
  const isTls = /^https/i.test(address);
  const connect = (keepAlive: boolean): RequestOptions =>
    isTls
      ? tlsOptions(caFile === "" ? {} : { ca: readAuthority(caFile) }, keepAlive)
      : { agent: new HttpAgent({ ...NO_RUNTIME_PROXY, keepAlive, maxFreeSockets: IDLE_MAX }) };
  let reused: RequestOptions | undefined;
  let single: RequestOptions | undefined;
  return async ({ method, target, body }, token, signal, progress) => {
    const headers = token === "" ? {} : { "x-consul-token": token };
    const isSingle = RESENDS_ON_BROKEN_CONNECTION && method !== "GET";
    const connection = isSingle ? (single ??= connect(false)) : (reused ??= connect(true));
    try {
      const reply = await httpCall({
        ...connection,
        url: new URL(address),
        method,
        path: target,
        headers,
        body,
        taken: progress?.sent,
        signal,
      });
      const bytes = await unlessAborted(readReply(reply, Infinity, progress?.received), signal);
      return { status: reply.statusCode as number, headers: headersOf(reply), body: bytes };
    } catch (error) {
      signal.throwIfAborted();
      const { code, message } = error as NodeJS.ErrnoException;
      // That is all that `node:http` says of a reply that was cut short.
      if (message === "aborted") throw new Error("the connection was closed or lost", { cause: error });
      throw NOT_CONNECTED.has(code) ? new OperationalError("unreachable", message || String(code)) : error;
    }
  };
}

const headersOf = ({ headers }: IncomingMessage): Record<string, string> =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) => (KEPT_HEADERS.test(name) ? [[name, String(value)]] : [])),
  );
