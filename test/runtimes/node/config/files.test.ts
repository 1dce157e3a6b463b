// The agent and `validate` must agree on real-world configuration files.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { nodeCliIo } from "../../../../runtimes/node/cli/io.ts";
import { readConfig } from "../../../../runtimes/node/config/files.ts";
import { readConfigFiles } from "../../../../src/cli/config-files.ts";
import { buildConfig } from "../../../../src/config/agent-config.ts";
import { parseAgentFlags } from "../../../../src/config/agent-flags.ts";

const folder = mkdtempSync(join(tmpdir(), "proconsul-files-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const io = nodeCliIo([], { version: "", revision: "", buildDate: "" }, () => Promise.resolve(0));

/** Reads a file as both the agent and `validate` do. Returns the services' owners, or the error. */
async function read(path: string, ...words: string[]): Promise<string> {
  const flags = parseAgentFlags([`-config-file=${join(folder, path)}`, "-bind=127.0.0.1", ...words]);
  assert.ok(!("error" in flags));
  const told = (result: ReturnType<typeof buildConfig>): string =>
    "errors" in result
      ? result.errors.join("\n").replaceAll(`${folder}/`, "")
      : result.config.services.map(({ meta }) => meta["owner"]).join();
  const byAgent = told(readConfig(flags));
  const byValidate = await readConfigFiles(io, flags.configPaths, flags.configFormat).then(
    ({ sources }) => told(buildConfig({ sources, flags, hostname: "h", interfaces: null })),
    (error: Error) => error.message.replaceAll(`${folder}/`, ""),
  );
  assert.equal(byValidate, byAgent);
  return byAgent;
}

const texts = {
  hcl: 'data_dir = "d"\nnode_name = "n"\n# the web\nservice {\n  name = "web"\n  meta { owner = "José" }\n}\n',
  json: '{"data_dir": "d",\n"node_name": "n",\n"service": {\n"name": "web",\n"port": 1,\n"meta": {"owner": "José"}}}\n',
};
const swapped = (bytes: Buffer): Buffer => Buffer.from(bytes).swap16();
const forms: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a byte order mark": (text) => Buffer.from(`\ufeff${text}`),
  "Windows line ends": (text) => Buffer.from(text.replaceAll("\n", "\r\n")),
  "the line ends of old Macs": (text) => Buffer.from(text.replaceAll("\n", "\r")),
  "UTF-16": (text) => Buffer.from(`\ufeff${text}`, "utf16le"),
  "big-endian UTF-16": (text) => swapped(Buffer.from(`\ufeff${text}`, "utf16le")),
  "UTF-16 without a byte order mark": (text) => Buffer.from(text, "utf16le"),
};

for (const [format, text] of Object.entries(texts)) {
  for (const [name, form] of Object.entries(forms))
    test(`a ${format} config file in ${name} is read correctly`, async () => {
      writeFileSync(join(folder, `a.${format}`), form(text));
      assert.equal(await read(`a.${format}`), "José");
    });
  test(`configuration files: ${format} in Latin-1 is refused with the line number`, async () => {
    writeFileSync(join(folder, `a.${format}`), Buffer.from(text, "latin1"));
    const says = `failed to parse a.${format}: line 6 is not UTF-8 but perhaps Windows-1252 or Latin-1: save the file as UTF-8`;
    assert.equal(await read(`a.${format}`), says);
  });
}

test("configuration files: a file without a known extension is read as HCL or JSON", async () => {
  for (const text of Object.values(texts)) {
    writeFileSync(join(folder, "agent.conf"), text);
    assert.equal(await read("agent.conf"), "José");
  }
  writeFileSync(join(folder, "agent.conf"), "a b");
  assert.match(
    await read("agent.conf"),
    /^failed to parse agent\.conf: At 1:4: .+ \(read as HCL, since its name ends in/,
  );
  assert.match(
    await read("agent.conf", "-config-format=hcl"),
    /^failed to parse agent\.conf: At 1:4: [^()]+\('\{'\)[^()]+\('='\)$/,
  );
  writeFileSync(join(folder, "agent.yaml"), "data_dir: d\n");
  assert.match(
    await read("agent.yaml"),
    /^failed to parse agent\.yaml: .+ \(YAML is not supported: write HCL or JSON\)$/,
  );
  assert.match(
    await read("none.hcl"),
    /^config: Open failed on none\.hcl\. open none\.hcl: no such file or directory$/,
  );
});

test("configuration files: symbolic links in a folder are followed, and a broken link is reported", async () => {
  mkdirSync(join(folder, "d", "below.hcl"), { recursive: true });
  writeFileSync(join(folder, "real"), texts.hcl);
  symlinkSync(join(folder, "real"), join(folder, "d", "a.hcl"));
  symlinkSync(join(folder, "d", "below.hcl"), join(folder, "d", "b.hcl"));
  symlinkSync(join(folder, "gone"), join(folder, "d", "README"));
  assert.equal(await read("d"), "José");
  symlinkSync(join(folder, "gone"), join(folder, "d", "c.hcl"));
  assert.equal(await read("d"), "config: d/c.hcl is a link to a missing file: fix the link or delete it");
});
