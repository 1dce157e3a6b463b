// Generates configuration files with real keys. Most values have the right type, and some do not.
import { configKeys, type KeySpec, type KeyType } from "../../../src/config/schema.ts";
import type { Random } from "../../../src/util/random.ts";
import { check, probe, service } from "./requests.ts";
import { jsonLike, pick, text } from "./values.ts";

const RIGHT: Readonly<Record<KeyType, readonly unknown[]>> = {
  bool: [true, false],
  int: [0, 1, 3, 8500, -1],
  float: [0, 0.5, 100],
  string: ["127.0.0.1", "web", "10.0.0.0/8", "allow", "INFO", "${HOST}", "http://127.0.0.1:1"],
  duration: ["10s", "1m30s", "0s", 1_000_000_000, "1ns", "2400000h"],
  strings: [["127.0.0.1"], ["a", "b=c"], []],
  "string-map": [{ rack: "r1" }, {}],
  "any-map": [{ protocol: "http", limit: 1 }],
  "any-maps": [
    [{ type: "key", key: "a", args: ["true"] }],
    [{ type: "checks", handler_type: "http", http_handler_config: { path: "http://127.0.0.1:1" } }],
    [{ name: "dc2", address: "https://example.com", sleeps: true }],
    [{ kind: "proxy-defaults", name: "global", config: { a: 1 } }],
  ],
  service: [service],
  services: [[service, { name: "db", checks: [check, probe] }]],
  check: [probe],
  checks: [[check, probe]],
};
const KEYS: readonly KeySpec[] = [...configKeys.values()];

/** Puts a value under its dotted path. */
function put(document: Record<string, unknown>, path: string, value: unknown): void {
  const parts = path.split(".");
  const last = parts.pop() as string;
  let block = document;
  for (const part of parts) block = (block[part] ??= {}) as Record<string, unknown>;
  block[last] = value;
}

/** A file in JSON. */
export function jsonDocument(random: Random): string {
  const document: Record<string, unknown> = {};
  for (let left = 1 + random.below(5); left > 0; left -= 1) {
    const { path, type } = pick(random, KEYS);
    put(document, path, pick(random, RIGHT[type]));
  }
  return jsonLike(random, document);
}

/** Generates an HCL file from a JSON document, sometimes with a stray token. */
export function hclDocument(random: Random): string {
  const lines = jsonDocument(random)
    .slice(1, -1)
    .replaceAll(/":/g, '"=')
    .replaceAll(",", pick(random, [",", "\n"]));
  const at = random.below(lines.length + 1);
  const odd = pick(random, [
    "",
    "",
    "",
    "#",
    "/*",
    "<<EOF\n",
    "{",
    "}",
    "[",
    '"',
    "\\",
    "= =",
    "-",
    "0x",
    text(random),
  ]);
  return lines.slice(0, at) + odd + lines.slice(at);
}
