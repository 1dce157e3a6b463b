// A secret that is given in place of a file's path never appears in an error. The cases come from the tables of settings
// and commands, so a new setting or flag is covered by itself.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { readRequired } from "../../runtimes/cloud/cloud-host.ts";
import { processHost } from "../../runtimes/cloud/process-host.ts";
import { nodeCliIo } from "../../runtimes/node/cli/io.ts";
import { consulTransport } from "../../runtimes/node/consul-transport.ts";
import { readableError } from "../../runtimes/node/file-error.ts";
import { readTlsFiles } from "../../runtimes/node/tls/pem-files.ts";
import { HEADERS, JWT, populate, SETTINGS as SETTINGS_WITH_ACLS } from "../../scripts/reference/sample-requests.ts";
import { connectionFlags } from "../../src/cli/agent-address-and-token.ts";
import { configKeys } from "../../src/config/schema.ts";
import { startTestAgent, testConfig } from "../support/agent.ts";
import { commandTable, runCli } from "../support/commands.ts";
import { formatRecovery } from "../../src/features/init/keys/recovery-file.ts";
import { eventually, temporaryDir } from "../support/eventually.ts";
import { freePorts } from "../support/ports.ts";
import { launchAgent } from "../support/process.ts";
import { testAuthority } from "../support/test-authority.ts";

const { path: dir, remove } = temporaryDir();
const authority = await testAuthority(dir);
const { files } = await authority.issue("server.dc1.consul");
const agent = await startTestAgent({ settings: SETTINGS_WITH_ACLS });
const { ids } = await populate(agent);
await agent.fetch(
  "PUT",
  "/v1/agent/service/register",
  { Kind: "connect-proxy", Name: "web-proxy", Port: 1, Proxy: { DestinationServiceName: "web" } },
  HEADERS,
);
const jwt = join(dir, "login.jwt");
writeFileSync(jwt, JWT);
// Some flags name a file to write, and a secret can be a valid name.
const before = process.cwd();
process.chdir(dir);
after(() =>
  agent
    .stop()
    .then(() => process.chdir(before))
    .then(remove),
);

const PEM = String(
  generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey.export({ type: "pkcs8", format: "pem" }),
);
const GENERATED = [
  PEM,
  // Too long for the name of a folder.
  `${"wjalrUtnFEMI7K7MDENG".repeat(13)}/bPxRfiCYzT0pQ3vLmN=`,
  "5b1e7f0a-1c2d-4e3f-8a9b-0c1d2e3f4a5b",
  "/UqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=",
  "wjalr/UtnFEMI7K7MDENG/bPxRfiCYzT0pQ3vLmN",
  "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJ3ZWIifQ.c2lnbmF0dXJl",
  "https://127.0.0.1:1/services/T0123/B0456/vLmNzT0pQ3",
];
/** Only a file that is meant to hold a secret hides a short word. */
const secretsFor = (name: string): string[] =>
  /token|key|secret|url/i.test(name) && !/sink|new-token/.test(name) ? [...GENERATED, "hunter2"] : GENERATED;

function assertHidden(output: string, secret: string, where: string): void {
  for (const part of secret.match(/[\w+]{7,}/g)!.filter((each) => !/^(?:PRIVATE|services)$/.test(each)))
    assert.ok(!output.includes(part), `${where} shows the secret: ${output}`);
}

const io = nodeCliIo([], { version: "0.0.0", revision: "", buildDate: "" }, async () => 1);

async function errorsOf(args: string[], variables: Record<string, string> = {}): Promise<string> {
  // Certificates are read only for HTTPS. All requests go to the agent in this process.
  const env = { CONSUL_HTTP_ADDR: "https://127.0.0.1:1", CONSUL_HTTP_TOKEN: HEADERS["X-Consul-Token"], ...variables };
  let output = "";
  const fetch = (url: string, init: RequestInit) => agent.running.fetch(new Request(url, init), "127.0.0.1");
  const print = (text: unknown): void => void (output += text);
  const code = await runCli({
    ...io,
    args,
    env,
    stdout: print,
    stderr: print,
    fetch,
    transport: () => fetch,
  } as typeof io);
  return code === 0 ? "" : output;
}

const nested = (path: string, value: unknown): Record<string, unknown> =>
  path.split(".").reduceRight((inner, key) => ({ [key]: inner }), value) as Record<string, unknown>;

/** A configuration in which this key is read. */
function settingsWith(path: string, value: string): Record<string, unknown> {
  const key = path.replace(/.*\./, "");
  const block = (others: object) =>
    path === key ? { ...others, [key]: value } : nested(path.replace(/\.\w+$/, ""), { ...others, [key]: value });
  if (/^(?:tls\.\w+\.)?(?:ca|cert|key)_/.test(path))
    return block(key === "ca_path" ? { ...files, ca_file: "" } : files);
  if (path.startsWith("alerts.receivers."))
    return {
      alerts: { receivers: [{ name: "ops", ...(key !== "url_file" && { url: "http://127.0.0.1:1" }), [key]: value }] },
    };
  if (path.startsWith("backup.")) return block({ to: `file://${dir}/archive` });
  if (path.startsWith("migration.")) return block({ consul_address: "https://127.0.0.1:1" });
  if (path.startsWith("auto_config."))
    return {
      ...block({ enabled: true, server_addresses: ["127.0.0.1:1"] }),
      server: false,
      ...nested("tls.defaults", { ca_file: authority.file, verify_outgoing: true }),
    };
  return block({});
}

const SETTINGS = [...configKeys.values()]
  .filter(({ path, type, support }) => /(?:_file|ca_path)$/.test(path) && type === "string" && support === "supported")
  .map(({ path }) => path)
  // The table does not look into a receiver.
  .concat("alerts.receivers.url_file", "alerts.receivers.secret_file");

for (const path of SETTINGS)
  test(`a secret in the setting ${path} is not shown by \`validate\` or the agent`, async (t) => {
    for (const secret of secretsFor(path)) {
      const file = join(dir, "agent.json");
      writeFileSync(file, JSON.stringify({ data_dir: dir, bind_addr: "127.0.0.1", ...settingsWith(path, secret) }));
      assertHidden(await errorsOf(["validate", file]), secret, "validate");
    }
    // The files of all other blocks take the way of `tls.defaults`, and a process takes long to start.
    if (/^(?:tls\.(?:internal_rpc|https)\.|(?:ca|cert|key)_)/.test(path)) return;
    // That file is first read for a request to Consul.
    if (path === "migration.consul_ca_file") {
      const send = consulTransport({ address: "https://127.0.0.1:1", caFile: PEM });
      const error = await send({ method: "GET", target: "/" } as never, "", t.signal).catch(inspect);
      assert.match(String(error), /<hidden>/);
      return assertHidden(String(error), PEM, "the migration");
    }
    const args = path.startsWith("tls.grpc.") ? [`-grpc-tls-port=${(await freePorts(1))[0]}`] : [];
    const started = await launchAgent({ config: settingsWith(path, PEM), args });
    t.after(() => started.kill());
    await eventually("an error that hides the value", () => {
      assertHidden(started.log(), PEM, "the agent");
      return started.log().includes("<hidden>");
    }).catch((error: Error) => assert.fail(`${error.message}\n${started.log()}`));
  });

const recovery = join(dir, "dc1.recovery");
writeFileSync(
  recovery,
  formatRecovery({
    datacenter: "dc1",
    primaryDatacenter: "dc1",
    domain: "consul",
    savedMs: 0,
    foundedMs: 0,
    authority: "",
    rotation: null,
    gossipKey: "",
    caSecrets: [],
    hasMesh: false,
    grpcPort: 0,
    replicationToken: "",
    gossipPorts: [],
    joinWan: [],
    backup: { settings: { to: "file:///archive", every: "", snapshot_every: "", keep: "", verify: "" }, keys: ["key"] },
  }),
);

/** What a command needs before it opens the file. */
const WORDS: Record<string, string[]> = {
  login: ["-method=web", "-token-sink-file=sink", `-bearer-token-file=${jwt}`],
  "tls cert create": ["-server", `-ca=${authority.file}`],
  "kv get": [`-client-cert=${files.cert_file}`, `-client-key=${files.key_file}`],
  "acl role create": ["-name=r"],
  "acl role update": [`-id=${ids.role}`],
  "acl token update": ["-accessor-id=anonymous"],
  "connect envoy": ["-bootstrap", "-proxy-id=web-proxy", "-grpc-addr=https://127.0.0.1:1"],
  "authority replace": ["-stolen=n2"],
  history: [`-archive=file://${dir}/archive`],
};

const OPERANDS: Record<string, string[]> = { "kv get": ["a"], "recovery-file backup": [recovery] };

/** Their files are not opened here, but named in a bootstrap for another program. */
const PASSED_ON = /^(?:connect envoy -(?:prometheus|grpc-client)-|xds bootstrap -grpc-ca-file)/;
const FILE_FLAG = /(?:^|-)(?:file|ca-path|client-cert|client-key)$|^filename$/;
const FLAGS = [
  { name: "kv get", flags: connectionFlags },
  ...commandTable.filter(({ name }) => name !== "agent"),
].flatMap(({ name, flags = [] }) =>
  flags
    .filter(
      (flag) =>
        flag.type !== "bool" &&
        (FILE_FLAG.test(flag.name) || (flag.placeholder === "path" && /^(?:ca|key)$/.test(flag.name))),
    )
    .map((flag) => [name, flag.name] as const),
);

for (const [name, flag] of FLAGS)
  test(`a secret in \`${name} -${flag}\` is not shown`, async () => {
    const operands = OPERANDS[name] ?? (name.startsWith("backup") ? [`file://${dir}/archive`] : []);
    // A snapshot may be at a URL, so that is no mistake.
    for (const secret of secretsFor(flag).filter((each) => name !== "migrate check" || !each.startsWith("https:"))) {
      const output = await errorsOf([...name.split(" "), ...(WORDS[name] ?? []), `-${flag}=${secret}`, ...operands]);
      // A file that was written under that name would be found by the next case.
      if (existsSync(secret)) rmSync(secret);
      assertHidden(output, secret, name);
      if (secret === PEM && !PASSED_ON.test(`${name} -${flag}`)) assert.match(output, /<hidden>/);
    }
  });

test("a secret in a variable that names a file is not shown", async () => {
  const pair = { CONSUL_CLIENT_CERT: files.cert_file, CONSUL_CLIENT_KEY: files.key_file };
  const variables = connectionFlags.flatMap(
    ({ placeholder, usage }) => (placeholder === "path" && /Also (\w+)/.exec(usage)?.[1]) || [],
  );
  assert.ok(variables.includes("CONSUL_HTTP_TOKEN_FILE"));
  for (const variable of [...variables, "PROCONSUL_BACKUP_KEY_FILE"])
    for (const secret of secretsFor(variable)) {
      const args = variable.includes("BACKUP") ? ["backup", "list", `file://${dir}/archive`] : ["kv", "get", "a"];
      const output = await errorsOf(args, { ...pair, [variable]: secret });
      assert.match(output, /<hidden>.*give the path of a file/, variable);
      assertHidden(output, secret, variable);
    }
});

test("a secret in place of a cloud's credentials file, or of a key file, is in neither the error nor its cause", async () => {
  for (const secret of [...secretsFor("key"), JSON.stringify({ type: "service_account", private_key: PEM })]) {
    const { https } = testConfig({ settings: settingsWith("tls.https.key_file", secret) }).tls;
    for (const read of [() => readRequired(processHost({}), secret), async () => readTlsFiles(https)])
      assertHidden(
        inspect(
          await read().then(
            () => assert.fail("it was read"),
            (error) => error,
          ),
          { depth: 9 },
        ),
        secret,
        "the error",
      );
  }
});

test("a path is still shown", () => {
  const paths = [
    "/etc/proconsul.d/token",
    "/tmp/proconsul-Ab3xYz/missing",
    "./token",
    "certs/dc1-server-0",
    "dc1-server-consul-0-key.pem",
    "C:\\keys\\a",
    "/Volumes/keys/token",
    "/etc/consul/tls/MyCompanyRootCA2024",
    "/data/consul/tls/MyCompanyRootCA2024",
    "management-token",
    "consul_token",
    "dc1-token",
    "token",
    "certs",
    "$HOME/token",
  ];
  for (const path of paths)
    assert.equal(readableError(path, { code: "ENOENT" }, true).message, `open ${path}: no such file or directory`);
  assert.equal(readableError("config", { code: "ENOENT" }).message, "open config: no such file or directory");
});

test("an error that names only the folder of a secret does not show it", () => {
  const message = "ENOTDIR: not a directory, open 'wjalr/UtnFEMI7K7MDENG/.1-2.tmp'";
  const secret = "wjalr/UtnFEMI7K7MDENG/bPxRfiCYzT0pQ3vLmN";
  assert.match(
    readableError(secret, { code: "ENOTDIR", message }).message,
    /^open <hidden>: ENOTDIR: not a directory\. The value is hidden/,
  );
});

test("a name that exists is shown, and for a hidden one the error says why", async () => {
  for (const name of ["c1", "x7Kq2Zp9"]) {
    mkdirSync(name);
    assert.ok((await errorsOf(["kv", "get", `-token-file=${name}`, "a"])).includes(`open ${name}: is a directory`));
    const login = ["login", "-method=web", "-token-sink-file=sink", `-bearer-token-file=${name}`];
    assert.ok((await errorsOf(login)).includes(`open ${name}: is a directory`));
  }
  assert.match(await errorsOf(["kv", "get", `-token-file=${GENERATED[2]}`, "a"]), /because it looks like a token/);
  assert.match(await errorsOf(["kv", "get", "-token-file=y7Kq2Zp9", "a"]), /<hidden>.*looks like a secret/);
});
