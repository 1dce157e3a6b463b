// Each setting that concerns security changes what real traffic can do, or is reported. A key that is new in the table
// of settings fails here until it has a case, or is listed as harmless. The fields of config entries are in
// test/features/mesh/xds/resources/sidecar/every-field.test.ts and ../sidecars/fields.slow.ts.
// Runner: every change
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { buildConfig } from "../../../src/config/agent-config.ts";
import { idleSettingWarnings } from "../../../src/config/idle-settings.ts";
import { configKeys, type KeySpec } from "../../../src/config/schema.ts";
import { HUNG_MS } from "../../support/eventually.ts";
import { apiCases } from "./api-cases.ts";
import { HARMLESS, isHarmless } from "./harmless.ts";
import { CERTIFICATE, tlsCases } from "./tls-cases.ts";
import { type Case, type Flat, nested, Trial } from "./trial.ts";

const CASES = [...apiCases(CERTIFICATE), ...tlsCases];
const keysOf = ({ open, closed }: Case): string[] => Object.keys({ ...open, ...closed });

/** These do nothing, alone or at all. Each must get an error or a warning that names it. */
const REPORTED: Flat = {
  "acl.default_policy": "deny",
  "acl.down_policy": "deny",
  "acl.enable_key_list_policy": true,
  "tls.https.verify_outgoing": true,
  "tls.https.verify_server_hostname": true,
  "tls.grpc.verify_outgoing": true,
  "tls.grpc.verify_server_hostname": true,
  "tls.defaults.use_auto_cert": true,
  "tls.internal_rpc.use_auto_cert": true,
  "tls.https.use_auto_cert": true,
};

/** These need several datacenters, a Worker, a storage or other programs. The named file tries them, and has the word. */
const TRIED_ELSEWHERE: [keys: string, file: string, word?: string][] = [
  [
    "acl.enable_token_replication acl.tokens.replication",
    "server/federation/acl-replication.node.test.ts",
    "replication token",
  ],
  [
    "auto_encrypt.tls auto_encrypt.allow_tls auto_config.enabled",
    "features/ca/enrolment.node.test.ts",
    "auto_encrypt needs allow_tls",
  ],
  ["auto_config.intro_token auto_config.intro_token_file", "features/ca/auto-certificates.slow.ts", "intro_token"],
  ["backup.allow_plaintext", "features/backup/server.node.test.ts"],
  ["backup.key_file", "features/backup/server.node.test.ts"],
  ["connect.ca_secrets", "features/ca/key-encryption-secrets.node.test.ts"],
  ["connect.ca_config", "system/sidecars/sidecars.slow.ts", "ca_config"],
  ["disable_remote_exec limits.rpc_max_conns_per_client", "runtimes/node/process-settings.slow.ts"],
  ["tls.grpc.use_auto_cert", "runtimes/node/grpc/auto-cert.slow.ts"],
  ["tls.managed", "features/init/keys/renewal.slow.ts", "renew"],
  ["tls.server_dns_names", "features/init/keys/server-names.test.ts"],
  ["trusted_network", "system/network/loopback-only.ts"],
  ["witness.token", "runtimes/cloudflare/witness.node.test.ts"],
];

const current = [...configKeys.values()].filter(
  ({ replacedBy, support }) => replacedBy === undefined && support !== "fixed",
);

test("every setting has a case, or is harmless", () => {
  const tried = [
    ...CASES.flatMap(keysOf),
    ...Object.keys(REPORTED),
    ...TRIED_ELSEWHERE.flatMap(([keys]) => keys.split(" ")),
  ];
  const lacking = current.filter(
    ({ path, support }) => support === "supported" && !tried.includes(path) && !isHarmless(path),
  );
  assert.deepEqual(
    lacking.map(({ path }) => path),
    [],
    "give each a case in this folder, or add it to HARMLESS",
  );
  assert.deepEqual(
    [...tried, ...HARMLESS].filter((key) => !/^$|\.$/.test(key) && !configKeys.has(key)),
    [],
    "no such settings",
  );
  for (const [keys, file, word = keys.split(".").at(-1)!] of TRIED_ELSEWHERE)
    assert.ok(
      readFileSync(new URL(`../../${file}`, import.meta.url), "utf8").includes(word),
      `${file} does not try ${keys}`,
    );
});

test("a setting without effect is reported", () => {
  const SAMPLES: Record<string, unknown> = {
    int: 7,
    float: 7,
    duration: "7s",
    string: "x",
    strings: ["x"],
    "any-map": { a: 1 },
    "any-maps": [{ a: 1 }],
  };
  const sample = ({ path, type, default: usual }: KeySpec): unknown =>
    type === "bool" ? !/\bdisable_/.test(path) && usual !== true : SAMPLES[type];
  // Turning off a feature that does not exist needs no warning.
  const unsupported = current.filter((key) => key.support !== "supported" && sample(key) !== false);
  const silent = [...Object.entries(REPORTED), ...unsupported.map((key) => [key.path, sample(key)] as const)].filter(
    ([key, value]) => {
      const text = JSON.stringify(nested({ data_dir: "d", bind_addr: "127.0.0.1", [key]: value }));
      const result = buildConfig({
        sources: [{ name: "a.json", format: "json", text }],
        flags: null,
        hostname: "h",
        interfaces: null,
      });
      const said = "errors" in result ? result.errors : [...result.warnings, ...idleSettingWarnings(result.config)];
      return !said.join().includes(key.split(".").at(-1)!);
    },
  );
  assert.deepEqual(silent, []);
});

describe("a setting changes what traffic can do", { concurrency: 8 }, () => {
  for (const each of CASES)
    test(keysOf(each).join(" and "), { timeout: HUNG_MS }, async () => {
      const verdicts: boolean[] = [];
      for (const settings of [each.open, each.closed]) {
        const trial = new Trial();
        verdicts.push(await each.passes(trial, settings).finally(() => trial.stop()));
      }
      assert.deepEqual(verdicts, [true, false]);
    });
});
