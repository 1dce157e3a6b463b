import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "./fake-io.ts";

const ok = '{"server":true,"bootstrap":true,"data_dir":"x","node_name":"v"}';

interface Row {
  files: Record<string, string>;
  line: string;
  code?: number;
  out?: string;
  err: RegExp;
}
const rows: Record<string, Row> = {
  "a good file": {
    files: { "ok.json": ok },
    line: "validate ok.json",
    out: "Configuration is valid!\n",
    err: /^bootstrap = true: do not enable unless necessary\n$/,
  },
  "-quiet with a good file": { files: { "ok.json": ok }, line: "validate -quiet ok.json", out: "", err: /^$/ },
  "a good HCL file": {
    files: { "ok.hcl": 'server = true\nbootstrap = true\ndata_dir = "x"\nnode_name = "v"\n' },
    line: "validate ok.hcl",
    out: "Configuration is valid!\n",
    err: /bootstrap/,
  },
  "a directory whose files are only valid together": {
    files: {
      "d/a.json": '{"data_dir":"x","node_name":"v"}',
      "d/b.hcl": 'log_level = "debug"',
      "d/readme.txt": "{",
      "d/sub/c.json": "{",
    },
    line: "validate d",
    out: "Configuration is valid!\n",
    err: /skipping file d\/readme.txt/,
  },
  "an explicit format": {
    files: { c: ok },
    line: "validate -config-format=json c",
    out: "Configuration is valid!\n",
    err: /bootstrap/,
  },
  "settings that an agent refuses at its start": {
    files: { "join.json": '{"data_dir":"x","retry_join":["provider=aws"]}' },
    line: "validate join.json",
    code: 1,
    err: /retry_join\[0\]: provider=aws needs tag_key and tag_value/,
  },
  "an invalid bootstrap config entry": {
    files: { "c.json": '{"data_dir":"x","server":true,"config_entries":{"bootstrap":[{"name":"global"}]}}' },
    line: "validate c.json",
    code: 1,
    err: /^Config validation failed: config_entries.bootstrap\[0\]: Payload does not contain a kind/,
  },
  "an invalid bootstrap config entry on a client agent": {
    files: { "c.json": '{"data_dir":"x","config_entries":{"bootstrap":[{"kind":"mesh"},{"kind":"odd"}]}}' },
    line: "validate c.json",
    code: 1,
    err: /^Config validation failed: config_entries.bootstrap\[1\]: invalid config entry kind: odd/,
  },
  "a bootstrap config entry with an invalid value": {
    files: {
      "c.hcl":
        'data_dir = "x"\nconfig_entries { bootstrap { kind = "service-resolver" name = "a" subsets { "a b" {} } } }',
    },
    line: "validate c.hcl",
    code: 1,
    err: /^Config validation failed: config_entries.bootstrap\[0\]: 1 error occurred:\n\t\* Subset "a b" is invalid/,
  },
  "a data_dir that is a file": {
    files: { "a.json": '{"data_dir":"a.json"}' },
    line: "validate a.json",
    code: 1,
    err: /data_dir "a.json" is not a directory/,
  },
  "a check whose service may be saved in the data directory": {
    files: { "a.json": '{"data_dir":"d","check":{"name":"c","ttl":"1s","service_id":"web"}}', "d/node-id": "" },
    line: "validate a.json",
    out: "Configuration is valid!\n",
    err: /no file defines the service "web", so the agent starts only if/,
  },
  "an auto_config assertion with an unknown variable": {
    files: {
      "a.hcl": `data_dir = "d" server = true connect { enabled = true }
        tls { defaults { ca_file = "ca" cert_file = "cert" key_file = "key" } }
        auto_config { authorization { enabled = true
          static { jwks_url = "https://example.com/keys" claim_assertions = ["value.a == \${odd}"] } } }`,
    },
    line: "validate a.hcl",
    code: 1,
    err: /claim_assertions: unknown variable "odd"/,
  },
  "an unknown key": {
    files: { "u.json": '{"servr":true}' },
    line: "validate u.json",
    code: 1,
    err: /^Config validation failed: .*u.json.*servr/,
  },
  "broken JSON": {
    files: { "b.json": "{" },
    line: "validate b.json",
    code: 1,
    err: /^Config validation failed: failed to parse b.json/,
  },
  "a wrong type": {
    files: { "t.json": '{"server":"maybe","data_dir":"x"}' },
    line: "validate t.json",
    code: 1,
    err: /'server' expected/,
  },
  "no data_dir": {
    files: { "n.json": '{"server":true}' },
    line: "validate n.json",
    code: 1,
    err: /data_dir cannot be empty/,
  },
  "a missing file": { files: {}, line: "validate absent.json", code: 1, err: /no such file or directory/ },
  "a bad format": { files: {}, line: "validate -config-format=yaml x", code: 1, err: /must be either 'hcl' or 'json'/ },
  "no file": { files: {}, line: "validate", code: 1, err: /Must specify at least one/ },
};

for (const [name, row] of Object.entries(rows))
  test(`\`validate\` prints the right message and exit code for ${name}`, async () => {
    const { code, out, err } = await run(row.line, {}, (io) => {
      for (const [path, text] of Object.entries(row.files)) io.files.set(path, new TextEncoder().encode(text));
    });
    assert.equal(code, row.code ?? 0, err);
    assert.equal(out, row.out ?? "");
    assert.match(err, row.err);
  });
