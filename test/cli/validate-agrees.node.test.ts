// `validate` accepts a file exactly if an agent starts with it. Every key of the schema is tried with values of its type.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkRefusal } from "../../runtimes/node/checks/system-checks.ts";
import { readConfig } from "../../runtimes/node/config/files.ts";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { configKeys, type KeyType } from "../../src/config/schema.ts";
import { tlsSettingInUse } from "../../src/config/tls-config.ts";
import { createAgent, OperationalError, type Platform } from "../../src/index.ts";
import { utf8 } from "../../src/util/bytes.ts";
import { TestPlatform } from "../support/agent.ts";
import { run } from "./fake-io.ts";

const BASE = { data_dir: "d", node_name: "n", node_id: "11111111-1111-1111-1111-111111111111", bind_addr: "127.0.0.1" };
const NO_FLAGS = parseAgentFlags([]);
const ttl = { name: "c", ttl: "1s" };
const services = [
  { name: "a" },
  { name: "a b", check: ttl },
  { name: "a", connect: { sidecar_service: {} } },
  { name: "consul" },
  { name: "a", check: { alias_service: "b" } },
  {
    name: "a",
    checks: [
      { ...ttl, id: "x" },
      { ...ttl, id: "x" },
    ],
  },
];
const checks = [
  ttl,
  { name: "c" },
  { ...ttl, service_id: "absent" },
  { ...ttl, status: "odd" },
  { name: "c", os_service: "no unit!", interval: "1s" },
];
const VALUES: Readonly<Record<KeyType, readonly unknown[]>> = {
  bool: [true, false],
  int: [-1, 0, 7],
  float: [-1, 0.5],
  string: ["x y"],
  duration: ["-1s", "0s", "7h"],
  strings: [["x y"]],
  "string-map": [{ "a b": "x" }],
  "any-map": [{ a: "x" }],
  "any-maps": [
    [{ name: "x" }],
    [{ type: "key", key: "a", args: ["x"] }],
    [{ type: "agent_service", service_id: "a", args: ["x"] }],
    [{ type: "connect_roots", args: ["x"] }],
  ],
  service: services,
  services: [[services[0], services[0]]],
  check: checks,
  checks: [[ttl, ttl]],
};

function agentConfig(texts: readonly string[]): ReturnType<typeof readConfig> {
  assert.ok(!("error" in NO_FLAGS));
  return readConfig(
    NO_FLAGS,
    texts.map((text, at) => ({ name: `${at}.json`, format: "json", text })),
  );
}

/** Returns why an agent does not start with these files, or null. It gets no sockets or disk. */
async function agentFault(texts: readonly string[]): Promise<string | null> {
  const read = agentConfig(texts);
  if ("errors" in read) return read.errors.join("\n");
  // Both commands open certificates with one class, which needs real files.
  if (tlsSettingInUse(read.config) !== null) return null;
  const features: Partial<Platform> = { watchesConfig: true, checkRefusal, exec: () => new Promise(() => {}) };
  const platform = Object.assign(new TestPlatform({}), features);
  try {
    await (await createAgent({ config: read.config, platform, stopped: () => {} })).stop();
    return null;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return error.message;
  }
}

async function validateFault(texts: readonly string[]): Promise<string | null> {
  const { code, err } = await run(["validate", "-quiet", ...texts.map((_, at) => `${at}.json`)], {}, (io) => {
    for (const [at, text] of texts.entries()) io.files.set(`${at}.json`, utf8(text));
    Object.assign(io, { checkRefusal });
  });
  return code === 0 ? null : err;
}

const nested = (path: string, value: unknown): unknown =>
  path.split(".").reduceRight((inner, key) => ({ [key]: inner }), value);

/** No agent is started with TLS, so its keys get groups of their own. */
const TLS_KEY = /tls|https|verify_|^(?:ca|cert|key)_|^auto_(?:config|encrypt)/;

for (const server of [true, false])
  test(`\`validate\` accepts the same config keys as a ${server ? "server" : "client agent"} does at startup`, async () => {
    const base = JSON.stringify({ ...BASE, server });
    const disagreements: string[] = [];
    let started = 0;
    let refused = 0;
    // Starting an agent is slow, so keys are tried in groups. A group that either side refuses is split.
    const compare = async (texts: readonly string[]): Promise<void> => {
      const agent = await agentFault([base, ...texts]);
      const validate = await validateFault([base, ...texts]);
      if (agent === null && validate === null) started += texts.length;
      else if (texts.length > 1) {
        await compare(texts.slice(0, texts.length >> 1));
        await compare(texts.slice(texts.length >> 1));
      } else if (agent !== null && validate !== null) refused += 1;
      else disagreements.push(`${texts[0]}: agent: ${agent}; validate: ${validate}`);
    };
    const rounds = Math.max(...Object.values(VALUES).map((values) => values.length));
    for (const isTls of [false, true])
      for (let round = 0; round < rounds; round += 1) {
        const texts = [...configKeys.values()].flatMap(({ path, type }) =>
          TLS_KEY.test(path) === isTls && round < VALUES[type].length
            ? [JSON.stringify(nested(path, VALUES[type][round]))]
            : [],
        );
        const good: string[] = [];
        for (const text of texts)
          if ("errors" in agentConfig([base, text])) await compare([text]);
          else good.push(text);
        if (good.length > 0) await compare(good);
      }
    assert.deepEqual(disagreements, []);
    assert.ok(started > 200 && refused > 50, `${started} started, ${refused} refused`);
  });

test("an agent starts with Consul Enterprise keys in its config", async () => {
  assert.equal(await agentFault([JSON.stringify({ ...BASE, license_path: "x", partition: "p" })]), null);
});
