import assert from "node:assert/strict";
import { test } from "node:test";
import { keyDocsIn } from "../../scripts/reference/key-docs.ts";
import type { SettingValue } from "../../src/config/key-spec.ts";
import { ignoredRows } from "../../src/config/settings/ignored.ts";
import type { NamedRows, SettingRow, RowContext } from "../../src/config/settings/row.ts";
import { atLeast, block, duration, keysOf, readFields, reload, secret, shown } from "../../src/config/settings/row.ts";
import { sanitise, showFields } from "../../src/config/debug-config.ts";
import { agentFields, configKeys } from "../../src/config/schema.ts";
import { SettingReader } from "../../src/config/setting-reader.ts";
import { built } from "./build.ts";

class KettleRows {
  boilTimeMs: SettingRow<number> = duration("kettle.boil_time", { default: "90s", reload, shown, map: atLeast(1000) });
  pin: SettingRow<string> = secret("kettle.pin", { shown: "KettlePIN" });
  restTimeMs: SettingRow<number> = duration("kettle.rest_time");
}
const fields: NamedRows = [["kettle", block(new KettleRows(), "Kettle.")]];
const keys = new Map(keysOf(fields.map(([, row]) => row)).map((key) => [key.path, key]));

function read(given: Record<string, SettingValue>) {
  const defaults = [...keys.values()].flatMap((key) => (key.default ? [[key.path, key.default] as const] : []));
  const reader = new SettingReader(keys, new Map([...defaults, ...Object.entries(given)]), []);
  const config = readFields(fields, { reader } as RowContext);
  const debugConfig = {};
  showFields(debugConfig, fields, config, reader);
  return { config, debugConfig, errors: reader.errors };
}

test("a single declaration defines a setting's config key, default, field and DebugConfig entry", () => {
  const { type, support, reloadable, default: value } = keys.get("kettle.boil_time")!;
  assert.deepEqual([type, support, reloadable, value], ["duration", "supported", true, "90s"]);
  assert.deepEqual(read({}), {
    config: { kettle: { boilTimeMs: 90_000, pin: "", restTimeMs: 0 } },
    debugConfig: { Kettle: { BoilTime: "1m30s" }, KettlePIN: "hidden" },
    errors: [],
  });
});

test("a declared setting takes the configured value, and DebugConfig redacts secret settings", () => {
  assert.deepEqual(read({ "kettle.boil_time": "2m", "kettle.pin": "1234" }), {
    config: { kettle: { boilTimeMs: 120_000, pin: "1234", restTimeMs: 0 } },
    debugConfig: { Kettle: { BoilTime: "2m0s" }, KettlePIN: "hidden" },
    errors: [],
  });
});

test("config errors name their keys and are listed in declaration order", () => {
  const { errors } = read({ "kettle.rest_time": "soon", "kettle.boil_time": "5ms" });
  assert.equal(errors[0], "kettle.boil_time: duration '5ms' cannot be less than: 1s");
  assert.match(errors[1] ?? "", /^kettle\.rest_time: invalid duration: "soon"/);
});

test("the config reference takes a key's text from the comment on its declaration", () => {
  const source = `
    // ---- Kitchen
    /**
     * How long the water
     * boils.
     */
    boilTimeMs: SettingRow<number> = duration("kettle.boil_time", { default: "90s" });
    /** Not a key. */
    lids: SettingRow<string[]> = computed(lids, [
      // ---- Parts
      /** A lid. */
      string("{inner,outer}_lid"),
    ]);`;
  assert.deepEqual(keyDocsIn(source), [
    ["kettle.boil_time", { section: "Kitchen", effect: "How long the water boils." }],
    ["inner_lid", { section: "Parts", effect: "A lid." }],
    ["outer_lid", { section: "Parts", effect: "A lid." }],
  ]);
});

test("no two settings declare the same key or the same top-level field", () => {
  assert.equal(keysOf([...agentFields.map(([, row]) => row), ...ignoredRows]).length, configKeys.size);
  assert.equal(new Map(agentFields).size, agentFields.length);
});

test("DebugConfig lists its top-level names in sorted order", () => {
  const facts = { version: "", versionPrerelease: "", versionMetadata: "", revision: "", buildDate: "" };
  const names = Object.keys(sanitise(built({ flags: ["-dev"] }), facts));
  assert.deepEqual(names, names.toSorted());
});
