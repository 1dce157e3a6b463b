// Command dispatch: help, flags, unknown commands, the agent's address and connection errors.
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCommand, loadCommands } from "../../src/cli/command-table.ts";
import { cliFeatures } from "../../src/features/commands.ts";
import { flagsOf } from "../../src/cli/help.ts";
import type { CliTransportOptions } from "../../src/cli/io.ts";
import { FakeIo, run } from "./fake-io.ts";
import { commandTable, runCli } from "../support/commands.ts";

test("running the CLI without a command prints the list of commands and exits with 127", async () => {
  const { code, out, err } = await run("");
  assert.deepEqual([code, out], [127, ""]);
  assert.match(err, /^Usage: proconsul /);
  assert.match(err, /\n {4}kv {9,}Reads and writes the key-value store\n/);
  assert.doesNotMatch(err, /peering|kv get/);
});

test("an unknown command gets a one-line hint and Consul's exit code", async () => {
  const rows: [line: string, code: number, err: string][] = [
    ["agnet -dev", 127, 'Unknown command "agnet". Did you mean "proconsul agent"?'],
    ["put a b", 127, 'Unknown command "put". Did you mean "proconsul kv put"?'],
    ["nope kv", 127, 'Unknown command "nope". "proconsul -h" lists the available commands.'],
    ["kv gte a", 1, 'Unknown command "kv gte". Did you mean "proconsul kv get"?'],
    [
      "operator raft x",
      1,
      'Unknown command "operator raft x". "proconsul operator raft -h" lists the available commands.',
    ],
    ["-dev", 127, "Options come after the command: proconsul agent -dev"],
    ["-http-addr=x kv get a", 127, "Options come after the command: proconsul kv get -http-addr"],
    ["-x", 127, "Options come after the command: proconsul <command> -x"],
  ];
  for (const [line, code, err] of rows) {
    const ran = await run(line);
    assert.deepEqual([ran.code, ran.out, ran.err, ran.lines], [code, "", `${err}\n`, []], line);
  }
});

test("-help prints the list of commands and exits with 0", async () => {
  for (const line of ["-h", "-help", "--help"]) {
    const { code, out, err } = await run(line);
    assert.deepEqual([code, err], [0, ""]);
    assert.match(out, /Available commands are:/);
  }
});

test("-help lists every top-level command once, under a task", async () => {
  const { out } = await run("-h");
  const listed = Array.from(out.matchAll(/^ +(\S+) +(.+)$/gm), ([, name, synopsis]) => `${name}: ${synopsis}`);
  const topLevel = commandTable.filter(({ name, hidden }) => !hidden && !name.includes(" "));
  assert.deepEqual(
    listed.sort(),
    topLevel.map(({ name, synopsis }) => `${name}: ${synopsis}`).sort(),
    "Give each top-level command one place in TASKS, in src/cli/help.ts",
  );
});

test("-help begins with everyday work, and ends with the service mesh and migration", async () => {
  const { out } = await run("-h");
  assert.match(out, /are:\n\nEveryday work:\n {4}agent {12}Runs an agent\n {4}status /);
  assert.deepEqual(out.match(/^\S.*:$/gm)!.slice(-2), ["Service mesh:", "Migration from Consul:"]);
});

test("--version prints the version", async () => {
  for (const line of ["-v", "-version", "--version"]) {
    const { code, out } = await run(line);
    assert.equal(code, 0);
    assert.match(out, /^Proconsul v1\.2\.3-dev\n/);
  }
});

test("a command group lists its subcommands, and exits with 0 only when given -help", async () => {
  for (const line of ["kv", "operator", "operator raft", "catalog -x"]) {
    const { code, out, err } = await run(line);
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, /Subcommands:\n/);
  }
  const { code, out } = await run("operator raft -help");
  assert.equal(code, 0);
  assert.match(out, /list-peers.*\n.*recover.*\n.*remove-peer.*\n.*transfer-leader/);
});

test("every command has help with all of its flags", async () => {
  for (const command of commandTable.filter(({ hidden }) => !hidden))
    for (const flag of ["-h", "--help"]) {
      const { code, out, err, lines } = await run(`${command.name} ${flag}`);
      assert.deepEqual([code, err, lines], [0, "", []], command.name);
      assert.ok(out.startsWith(`Usage: proconsul ${command.name}`), command.name);
      for (const { name } of flagsOf(command)) assert.match(out, new RegExp(`\n  -${name}\\b`), command.name);
    }
});

test("each command is found when only its own modules are loaded", async () => {
  for (const { name } of commandTable.filter((command) => command.run !== undefined)) {
    const words = name.split(" ");
    assert.equal(findCommand(await loadCommands(cliFeatures.commands, words), words)?.name, name);
  }
});

test("command names are unique, and no command group is empty", () => {
  const names = commandTable.map(({ name }) => name);
  assert.equal(new Set(names).size, names.length);
  for (const { name } of commandTable.filter((command) => command.run === undefined))
    assert.ok(
      names.some((other) => other.startsWith(`${name} `)),
      name,
    );
});

test("a help flag after operands shows help, unless it follows -- or belongs to a child command", async () => {
  assert.equal((await run("kv get a -h")).code, 0);
  assert.match((await run("kv put a -- -h", { "PUT /v1/kv/a": "true" })).err, /Too many arguments/);
  const { io } = await run("exec -h");
  assert.match(io.out, /^Usage: proconsul exec/);
});

test("the error for an unknown flag or invalid value includes a suggestion and points to -help", async () => {
  const rows: [string, string][] = [
    [
      "kv get -recurs a",
      "flag provided but not defined: -recurs (did you mean -recurse?)\nHelp: proconsul kv get -h\n",
    ],
    ["keygen -http-addr=x", "flag provided but not defined: -http-addr\nHelp: proconsul keygen -h\n"],
    ["agent -dve", "flag provided but not defined: -dve (did you mean -dev?)\nHelp: proconsul agent -h\n"],
    ["kv put -flags=-1 a b", 'invalid value "-1" for flag -flags: parse error\nHelp: proconsul kv put -h\n'],
    ["kv get -token", "flag needs an argument: -token\nHelp: proconsul kv get -h\n"],
    ["event x", "Event name must be specified\nHelp: proconsul event -h\n"],
  ];
  for (const [line, err] of rows) {
    const ran = await run(line);
    assert.deepEqual([ran.code, ran.err, ran.lines], [1, err, []], line);
  }
});

/** How many operands each command takes, at least and at most; all others take none. */
const OPERANDS: Record<string, readonly [min: number, max: number]> = {
  "acl token create-app": [1, 1],
  "intention check": [2, 2],
  "intention create": [2, Infinity],
  "intention delete": [1, 2],
  "intention get": [1, 2],
  "intention match": [1, 1],
  "acl bootstrap": [0, 1],
  "acl set-agent-token": [2, 2],
  "backup list": [0, 1],
  "backup open": [0, 1],
  "backup restore": [0, 1],
  "backup verify": [0, 1],
  "config write": [1, 1],
  event: [0, 1],
  exec: [1, Infinity],
  "force-leave": [1, 1],
  join: [1, Infinity],
  "invite delete": [1, 1],
  "kv delete": [1, 1],
  "kv export": [0, 1],
  history: [0, 2],
  "history forget": [2, 2],
  diff: [1, 2],
  undo: [1, 2],
  "kv get": [1, 1],
  "kv import": [1, 1],
  "kv increment": [1, 1],
  "kv put": [1, 2],
  run: [1, Infinity],
  lock: [2, Infinity],
  "lock-out": [1, 1],
  "migrate check": [0, 1],
  "new worker": [1, 1],
  "recovery-file backup": [1, 1],
  "recovery-file save": [1, 1],
  "operator primary move": [1, 1],
  rtt: [1, 2],
  "connect envoy": [0, Infinity],
  "services deregister": [0, Infinity],
  "services register": [0, Infinity],
  "snapshot decode": [1, 1],
  "snapshot inspect": [1, 1],
  "snapshot restore": [1, 1],
  "secrets create": [1, 1],
  "secrets save": [1, 1],
  "snapshot save": [1, 1],
  plan: [1, 1],
  apply: [1, 1],
  dump: [1, 1],
  status: [0, 1],
  validate: [1, Infinity],
  "alerts retire": [1, 1],
  "alerts test": [1, 1],
  watch: [0, Infinity],
  "xds bootstrap": [0, Infinity],
  "xds show": [1, 1],
};

/** As in Consul, these ignore extra words. None of them changes data. */
const IGNORING = [
  ..."members info keygen version monitor reload debug".split(" "),
  ...["token", "policy", "role", "auth-method", "binding-rule", "templated-policy"].flatMap((kind) => [
    `acl ${kind} list`,
    `acl ${kind} read`,
  ]),
  "acl templated-policy preview",
  "config list",
  "config read",
  "intention list",
  "connect ca get-config",
  "services exported-services",
  ...["raft list-peers", "autopilot get-config", "autopilot state", "usage instances"].map(
    (name) => `operator ${name}`,
  ),
];

test("a read-only command ignores extra arguments with a warning, but refuses a misplaced option", async () => {
  for (const name of IGNORING) {
    const plain = await run(name);
    const extra = await run(`${name} x`);
    assert.deepEqual([extra.code, extra.out, extra.lines], [plain.code, plain.out, plain.lines], name);
    assert.equal(extra.err, `Warning: "${name}" takes no arguments, so they are ignored.\n${plain.err}`);
  }
  const { code, lines, err } = await run("members x -http-addr=other:8500");
  assert.deepEqual([code, lines], [1, []]);
  assert.match(err, /Options come before the arguments/);
});

test("commands refuse too many or too few operands before sending any request", async () => {
  const commands = commandTable.filter(({ hidden, raw, run: act }) => !hidden && !raw && act !== undefined);
  assert.deepEqual(
    Object.keys(OPERANDS).filter((name) => commands.every((command) => command.name !== name)),
    [],
  );
  for (const { name } of commands) {
    const [min, max] = OPERANDS[name] ?? [0, 0];
    const given = (count: number): Promise<Awaited<ReturnType<typeof run>>> =>
      run([...name.split(" "), ...Array<string>(count).fill("x")]);
    // For this command, 1 means "denied".
    const code = name === "intention check" ? 2 : 1;
    if (min > 0) {
      const few = await given(min - 1);
      assert.deepEqual([few.code, few.lines], [code, []], name);
      assert.notEqual(few.err, "", name);
    }
    if (max === Infinity || IGNORING.includes(name)) continue;
    const many = await given(max + 1);
    assert.deepEqual([many.code, many.out, many.lines], [code, "", []], name);
    assert.match(many.err, /^Too many arguments \(expected /, name);
  }
});

test("an option after the arguments is refused, and the error shows the right order", async () => {
  const rows: [string, RegExp][] = [
    [
      "kv get a -recurse",
      /^Too many arguments \(expected 1, got 2\)\nOptions come before the arguments: proconsul kv get -recurse /,
    ],
    ["kv put a b -flags=3", /: proconsul kv put -flags=VALUE KEY /],
    ["join 10.0.0.1 -wan", /^Options come before the arguments: proconsul join -wan ADDRESS \.\.\.\n/],
    ["kv put a hello world", /^Too many arguments \(expected 1 or 2, got 3\)\. Text with spaces needs quotes\.\n/],
  ];
  for (const [line, err] of rows) {
    const ran = await run(line);
    assert.deepEqual([ran.code, ran.lines], [1, []], line);
    assert.match(ran.err, err);
  }
  assert.equal((await run("kv put a -stale", { "PUT /v1/kv/a": "true" })).code, 0, "a value may look like an option");
});

test("a command missing from this build reports that it is not available", async () => {
  for (const line of ["peering list", "connect proxy -service=x", "troubleshoot", "operator utilization"]) {
    const { code, out, err } = await run(line);
    assert.deepEqual([code, out], [1, ""], line);
    assert.match(err, /^"[a-z ]+" is unsupported: this build does not have /);
  }
});

test("CLI flags override environment variables, which override the defaults", async () => {
  const asked = async (line: string, env: Record<string, string>): Promise<[string, string | null, string | null]> => {
    const { io } = await run(line, { "GET /v1/catalog/datacenters": ["dc1"] }, (fake) => {
      fake.env = env;
      fake.files.set("token", new TextEncoder().encode(" from-file\n"));
    });
    const [first] = io.agent.asked;
    assert.ok(first, io.err);
    return [first.url.href, first.headers.get("X-Consul-Token"), first.headers.get("Authorization")];
  };
  const path = "/v1/catalog/datacenters";
  const line = "catalog datacenters";
  assert.deepEqual(await asked(line, {}), [`http://127.0.0.1:8500${path}`, null, null]);
  assert.deepEqual(await asked(line, { CONSUL_HTTP_ADDR: "10.0.0.1:80", CONSUL_HTTP_TOKEN: "t" }), [
    `http://10.0.0.1${path}`,
    "t",
    null,
  ]);
  assert.deepEqual(await asked(`${line} -http-addr=https://h:1/base/ -token=f`, { CONSUL_HTTP_TOKEN: "t" }), [
    `https://h:1/base${path}`,
    "f",
    null,
  ]);
  assert.equal(
    (await asked(line, { CONSUL_HTTP_SSL: "true", CONSUL_HTTP_ADDR: "h:8501" }))[0],
    `https://h:8501${path}`,
  );
  assert.equal((await asked(line, { CONSUL_HTTP_TOKEN_FILE: "token", CONSUL_HTTP_TOKEN: "t" }))[1], "from-file");
  assert.equal((await asked(`${line} -token-file=token`, {}))[1], "from-file");
  assert.equal((await asked(`${line} -token=f`, { CONSUL_HTTP_TOKEN_FILE: "token" }))[1], "f");
  assert.equal((await asked(line, { CONSUL_HTTP_AUTH: "u:p" }))[2], "Basic dTpw");
  assert.equal((await asked(`${line} -datacenter=dc2`, {}))[0], `http://127.0.0.1:8500${path}?dc=dc2`);
});

test("the CLI reports invalid addresses and files before any request", async () => {
  const rows: [string, Record<string, string>, RegExp][] = [
    ["info -http-addr=ftp://x", {}, /Unknown protocol scheme: ftp/],
    ["info -http-addr=http://[", {}, /bad address/],
    ["info -token-file=./none", {}, /Error reading token file: open \.\/none: no such file/],
    ["info", { CONSUL_HTTP_SSL: "maybe" }, /Could not parse CONSUL_HTTP_SSL/],
    ["info -http-addr=https://h -client-cert=c", {}, /Both client cert and client key/],
    ["info -http-addr=https://h -ca-file=none", {}, /Error reading CA file/],
    ["info -namespace=team", {}, /there is no namespace "team"/],
    ["info", { CONSUL_PARTITION: "p" }, /there is no partition "p"/],
    ["info -http-addr=unix:///run/c.sock", {}, /Unix sockets are unsupported/],
  ];
  for (const [line, env, err] of rows) {
    const ran = await run(line, {}, (io) => {
      io.env = env;
    });
    assert.equal(ran.code, 1, line);
    assert.match(ran.err, err);
    assert.deepEqual(ran.lines, []);
  }
});

test("the CLI uses the runtime's own HTTP transport when given a Unix socket or TLS certificates", async () => {
  const given: CliTransportOptions[] = [];
  const through = async (line: string): Promise<string[]> => {
    const io = new FakeIo(line.split(" "), { "GET /v1/catalog/datacenters": ["dc1"] });
    for (const name of ["ca", "dir/a.pem", "dir/b.pem", "cert", "key"])
      io.files.set(name, new TextEncoder().encode(name));
    io.env = { CONSUL_HTTP_SSL_VERIFY: "false" };
    const withTransport = Object.assign(io, {
      transport: async (options: CliTransportOptions) => {
        given.push(options);
        return io.fetch;
      },
    });
    assert.equal(await runCli(withTransport), 0, io.err);
    return io.agent.asked.map(({ url }) => url.href);
  };
  const line = "catalog datacenters -http-addr=";
  assert.deepEqual(await through(`${line}unix:///run/c.sock`), ["http://localhost/v1/catalog/datacenters"]);
  await through(`${line}https://h -ca-file=ca -client-cert=cert -client-key=key -tls-server-name=n`);
  await through(`${line}https://h -ca-path=dir`);
  assert.deepEqual(given, [
    { unixSocket: "/run/c.sock" },
    { ca: "ca", cert: "cert", key: "key", serverName: "n", insecure: true },
    { ca: "dir/a.pem\ndir/b.pem", insecure: true },
  ]);
});

test("the CLI reports a failed connection in Go's wording on every runtime", async () => {
  const failures: [unknown, string][] = [
    [{ cause: { code: "ECONNREFUSED", message: "connect ECONNREFUSED 127.0.0.1:1" } }, "connect: connection refused"],
    [{ code: "ConnectionRefused" }, "connect: connection refused"],
    [{ message: "tcp connect error: Connection refused (os error 111)" }, "connect: connection refused"],
    [{ cause: { code: "ENOTFOUND" } }, "lookup: no such host"],
    [{ cause: { errors: [{ message: "connect ECONNREFUSED ::1:1" }], message: "" } }, "connect: connection refused"],
  ];
  for (const [failure, reason] of failures) {
    const { code, err } = await run("kv get -http-addr=127.0.0.1:1 a", () => {
      throw Object.assign(new TypeError("fetch failed"), failure);
    });
    assert.equal(code, 1);
    assert.equal(
      err,
      `Error querying Consul agent: Get "http://127.0.0.1:1/v1/kv/a": dial tcp 127.0.0.1:1: ${reason}\n`,
    );
  }
});

test("the CLI gives a clear error if it uses https:// for a plain HTTP agent, on every runtime", async () => {
  const failures = [
    {
      cause: {
        code: "EPROTO",
        message: "write EPROTO 405D:error:0A00010B:SSL routines:x:wrong version number:x.c:77:",
      },
    },
    { message: "error:100000f7:SSL routines:OPENSSL_internal:WRONG_VERSION_NUMBER" },
    { message: "received corrupt message of type InvalidContentType" },
  ];
  for (const failure of failures) {
    const { code, err } = await run("kv get -http-addr=https://127.0.0.1:1 a", () => {
      throw Object.assign(new TypeError("fetch failed"), failure);
    });
    assert.equal(code, 1);
    assert.match(
      err,
      /: http: server gave HTTP response to HTTPS client\. Write http:\/\/ in the address, and unset CONSUL_HTTP_SSL\.\n$/,
    );
  }
});

test("the agent command passes valid arguments to the runtime", async () => {
  const good = await run("agent -dev -node=n1");
  assert.deepEqual([good.code, good.io.agentRuns], [0, [["-dev", "-node=n1"]]]);
  const bad = await run("agent -dev -nope");
  assert.deepEqual([bad.code, bad.io.agentRuns], [1, []]);
  assert.match(bad.err, /flag provided but not defined: -nope/);
  const extra = await run("agent -dev now");
  assert.deepEqual([extra.code, extra.io.agentRuns], [1, []]);
  assert.match(extra.err, /Unexpected extra arguments: \[now\]/);
});

test("stored text cannot send escape sequences to the terminal", async () => {
  const name = "a\x1b[2J\x9b\rb";
  const escaped = String.raw`a\u001b[2J\u009b\u000db`;
  assert.equal((await run("kv get -keys", () => ({ body: JSON.stringify([name]) }))).out, `${escaped}\n`);
  assert.ok((await run("migrate status", () => ({ status: 409, body: name }))).err.includes(escaped));
  const entry = () => ({ body: JSON.stringify([{ Key: name, Flags: 0, Value: btoa("\x1b") }]) });
  assert.equal(JSON.parse((await run("kv export", entry)).out)[0].key, name);
  assert.equal((await run("kv get a", entry)).out, "\x1b\n", "a value is written as it is");
  assert.equal((await run("kv get -recurse", entry)).out, `${escaped}:\x1b\n`);
});
