// The requests that each released version accepted, and the settings that it ran with. record-requests.ts writes them.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

export type Recorded = [method: string, path: string, body?: object];

const TOKEN = "00000000-1111-2222-3333-444444444444";
export const HEADERS = { "X-Consul-Token": TOKEN };

export const SETTINGS: Record<string, unknown> = { acl: { enabled: true, tokens: { initial_management: TOKEN } } };

export const requestsFile = (version: string): URL => new URL(`${version}.requests.json.br`, import.meta.url);

export const recordedRequests = (version: string): Recorded[] =>
  JSON.parse(brotliDecompressSync(readFileSync(requestsFile(version))).toString());
