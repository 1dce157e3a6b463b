// Each key that needs a restart is a protection, or is listed as none. A new key fails here until it is one or the other.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { SettingValue } from "../../src/config/key-spec.ts";
import { diffReloadable, pendingProtections } from "../../src/config/reload.ts";
import { configKeys } from "../../src/config/schema.ts";
import { isHarmless } from "../system/security-settings/harmless.ts";
import { built } from "./build.ts";

/** They keep nobody out, but people rely on them as on a guard. */
const RELIED_ON = ["backup.to", "ui_config.read_only"];
/** They concern security, but an old value lets nobody in. */
const OPEN_NOTHING = [
  // The agent shows these to others.
  ["witness.token", "migration.consul_token", "auto_config.intro_token", "auto_config.intro_token_file"],
  // A restart does not apply these either, once the CA exists.
  ["connect.ca_provider", "connect.ca_config"],
  // These are refused.
  ["tls.defaults.use_auto_cert", "tls.internal_rpc.use_auto_cert", "tls.https.use_auto_cert"],
].flat();
const OTHER_VALUES: Record<string, SettingValue> = {
  int: 77,
  float: 77,
  duration: "77s",
  string: "other",
  strings: ["10.0.0.0/8"],
  "string-map": { a: "b" },
  "any-map": { a: "b" },
  "any-maps": [{ a: "b" }],
};

const config = (more: object = {}) => built({ json: { data_dir: "d", ...more } });
const needRestart = [...configKeys.values()].filter(
  ({ reloadable, support, replacedBy }) => !reloadable && support === "supported" && replacedBy === undefined,
);

test("every key that needs a restart says whether it is a protection, and no other key is one", () => {
  const wanted = needRestart
    .map(({ path }) => path)
    .filter((path) => RELIED_ON.includes(path) || !(isHarmless(path) || OPEN_NOTHING.includes(path)));
  assert.deepEqual(
    [...configKeys.values()].filter(({ protects }) => protects).map(({ path }) => path),
    wanted,
  );
});

test("a change to any key that needs a restart is named, and fails the reload only if it is a protection", () => {
  const started = config();
  for (const { path, type, protects } of needRestart) {
    const isOn = started.settings.get(path) === true;
    const settings = new Map(started.settings).set(path, OTHER_VALUES[type] ?? !isOn);
    const reloaded = { ...started, settings };
    assert.deepEqual(diffReloadable(started, reloaded).restart, [path]);
    assert.deepEqual(pendingProtections(started, reloaded, false), protects ? [path] : []);
    assert.deepEqual(pendingProtections(reloaded, started, false), protects ? [path] : []);
  }
});

test("a protection that is only written differently has not changed", () => {
  const same = {
    enable_local_script_checks: false,
    audit: { enabled: false },
    journal: { exclude: [] },
    acl: { token_ttl: "30000ms" },
    ports: { grpc_tls: -1 },
  };
  assert.deepEqual(pendingProtections(config(), config(same), false), []);
});

test("a protection counts under its old name, and against a default that another key gave it", () => {
  assert.deepEqual(pendingProtections(config(), config({ acl_down_policy: "deny" }), false), ["acl.down_policy"]);
  const scripts = { enable_script_checks: true };
  const fewer = config({ ...scripts, enable_local_script_checks: false });
  assert.deepEqual(pendingProtections(config(scripts), fewer, false), ["enable_local_script_checks"]);
});

test("a new encrypt key only follows a rotation, if the agent has a key", () => {
  const reloaded = config({ encrypt: "AAAAAAAAAAAAAAAAAAAAAA==" });
  assert.deepEqual(pendingProtections(config(), reloaded, false), ["encrypt"]);
  assert.deepEqual(pendingProtections(config(), reloaded, true), []);
});
