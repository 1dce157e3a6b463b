// Reaches Consul during a migration. It uses `node:http`, because `fetch` rewrites paths and may send a write twice.
import { readFileSync } from "node:fs";
import { Agent as HttpAgent, type IncomingMessage, request as httpRequest, type RequestOptions } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Agent } from "../../src/agent/agent.ts";
import { asciiFileText } from "../../src/config/file-text.ts";
import type { MigrationConfig } from "../../src/config/migration.ts";
import type { MigrationCode } from "../../src/features/migration/link.ts";
import type { ConsulTransport } from "../../src/features/migration/live/consul.ts";
import { startMigration } from "../../src/features/migration/live/index.ts";
import { OperationalError } from "../../src/types/error.ts";
import { concat } from "../../src/util/bytes.ts";
import { tlsOptions } from "./cli-tls.ts";
import { IS_DENO } from "./tls/deno-chain.ts";

/** The others describe the connection, or are set by the agent that the client asked. */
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

/** Sends requests to one Consul agent. */
export function consulTransport({ address, caFile }: Pick<MigrationConfig, "address" | "caFile">): ConsulTransport {
  const isTls = /^https/i.test(address);
  const connect = (keepAlive: boolean): RequestOptions =>
    isTls
      ? tlsOptions(caFile === "" ? {} : { ca: asciiFileText(readFileSync(caFile)) }, keepAlive)
      : { agent: new HttpAgent({ keepAlive, maxFreeSockets: IDLE_MAX }) };
  let reused: RequestOptions | undefined;
  let single: RequestOptions | undefined;
  return ({ method, target, body }, token, signal) =>
    new Promise((resolve, reject) => {
      const headers = {
        ...(token !== "" && { "x-consul-token": token }),
        ...(body && { "content-length": body.length }),
      };
      // Deno sends a request again if a reused connection breaks.
      const connection = IS_DENO && method !== "GET" ? (single ??= connect(false)) : (reused ??= connect(true));
      const options = { ...connection, method, path: target, headers, signal };
      const request = (isTls ? httpsRequest : httpRequest)(address, options, (reply) => {
        const chunks: Uint8Array[] = [];
        reply.on("data", (chunk: Uint8Array) => chunks.push(chunk)).on("error", reject);
        reply.on("end", () =>
          resolve({ status: reply.statusCode as number, headers: headersOf(reply), body: concat(chunks) }),
        );
      });
      request.on("error", (error: NodeJS.ErrnoException) =>
        reject(
          NOT_CONNECTED.has(error.code)
            ? new OperationalError("unreachable", error.message || String(error.code))
            : error,
        ),
      );
      // On a reused connection, Deno aborts the request without emitting an error.
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      request.end(body);
    });
}

const headersOf = ({ headers }: IncomingMessage): Record<string, string> =>
  Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) => (KEPT_HEADERS.test(name) ? [[name, String(value)]] : [])),
  );
