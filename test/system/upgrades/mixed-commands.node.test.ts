// The commands, at a server that was upgraded beside two of 0.8.0. The command or agent of 0.8.0 shows each fault.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually, HUNG_MS, temporaryDir } from "../../support/eventually.ts";
import { childEnvironment } from "../../support/process.ts";
import { GroupProcesses, type ServerProcess } from "../clusters/group.ts";
import { releasedTool } from "./released.ts";

const OLD = releasedTool();
const NEW = toolFile();

async function call(server: ServerProcess, method: string, path: string, body?: object | string): Promise<string> {
  const sent = typeof body === "object" ? JSON.stringify(body) : body;
  const { status, text } = await server.send(method, `/v1/${path}`, sent);
  assert.ok(status === 200 || status === 404, `${path}: ${text}`);
  return text;
}

test("beside servers of 0.8.0", { timeout: HUNG_MS }, async (t) => {
  const { path: cwd, remove } = temporaryDir();
  const write = (name: string, content: object): void => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), JSON.stringify(content));
  };
  write("agent.json", { enable_script_checks: true });
  const words = ["-retry-interval=1s", "-hcl=connect { enabled = true }", `-config-file=${join(cwd, "agent.json")}`];
  const group = await GroupProcesses.start(["node", "node", "node"], { tool: OLD, words });
  t.after(() => group.stop().then(remove));
  const leader = await group.settled();
  const [older, current] = group.servers.filter((server) => server !== leader) as [ServerProcess, ServerProcess];

  /** Each version's command asks an agent of its own version, unless `at` names another. */
  const type = async (tool: string, line: string, wanted = 0, at = tool === OLD ? older : current): Promise<string> => {
    const env = childEnvironment({ CONSUL_HTTP_ADDR: at.base });
    const [code, output] = await new Promise<[unknown, string]>((resolve) =>
      execFile(process.execPath, [tool, ...line.split(" ")], { cwd, env }, (error, out, err) =>
        resolve([error?.code ?? 0, out + err]),
      ),
    );
    assert.equal(code, wanted, `${line}\n${output}`);
    return output;
  };

  await t.test("git ignores a data directory of 0.8.0 once this version has opened it", async () => {
    const git = (line: string): string => execFileSync("git", line.split(" "), { cwd: group.dir, encoding: "utf8" });
    const offered = (): string => git(`ls-files --others --exclude-standard ${current.name}`);
    git("init -q");
    await call(leader, "GET", "agent/connect/ca/leaf/web");
    await eventually("it has the secret of the CA's key", () => /connect-ca-\w+\.secret/.test(offered()));
    await current.signal("SIGKILL");
    writeFileSync(join(group.dir, current.name, "notes.txt"), "mine");
    current.tool = NEW;
    current.start();
    await group.settled();
    assert.equal(offered(), `${current.name}/notes.txt\n`);
  });
  assert.notEqual(await group.settled(), current);

  await t.test("a reload fails for a protection, and doctor reports it", async () => {
    write("agent.json", { enable_script_checks: false });
    await type(NEW, "reload", 0, older);
    for (const tool of [NEW, OLD])
      assert.match(await type(tool, "reload", 1, current), /cannot change .*enable_script_checks: restart/);
    const { Findings } = JSON.parse(await type(NEW, "doctor -format=json", 2));
    const pending = Findings.filter(({ Check }: { Check: string }) => Check === "pending-restart");
    assert.equal(pending.length, 1);
    assert.match(pending[0].Problem, /enable_script_checks/);
    write("agent.json", { enable_script_checks: true });
    await type(NEW, "reload");
  });

  await t.test("apply takes the key out of a check_path that 0.8.0 wrote, and notices another key", async () => {
    const pay = (key: string) =>
      write("urls/services/pay.json", { ID: "pay", URL: current.base, CheckPath: `/v1/status/leader?apikey=${key}` });
    const listed = () => call(leader, "GET", "catalog/service/pay");
    pay("hush-1");
    await type(OLD, "apply -yes urls", 0, current);
    await eventually("the key is listed", async () => /hush-1/.test(await listed()));
    assert.doesNotMatch(await type(NEW, "apply -yes urls"), /hush|by hand|No changes/);
    await eventually("the key is masked", async () => /apikey=\*\*\*/.test(await listed()));
    assert.doesNotMatch((await listed()) + (await call(leader, "GET", "kv/?recurse")), /hush/);
    assert.match(await type(NEW, "plan urls"), /No changes/);
    pay("hush-2");
    assert.match(await type(NEW, "plan urls"), /1 to change/);
  });

  await t.test("dump, plan and history hide secrets, and nothing that only sounds like one", async () => {
    const plain = ["config/token-service/port", "flags/cookie-banner"];
    const secret = ["db/password/prod", "tokens/github", "api-keys/stripe", "secret_key_base", "GITHUB_TOKEN_2"];
    const keys = (at: number) => [
      ...plain.map((key, n) => [key, `shown-${at}${n}`] as const),
      ...secret.map((key) => [key, `hush-${at}`] as const),
    ];
    const values = (text: string) => [...new Set(text.match(/(shown|hush)-\d+/g))].toSorted();
    const dumped = async (tool: string, dir: string): Promise<string[]> => {
      await type(tool, `dump ${dir}`, 0, older);
      const files = readdirSync(join(cwd, dir), { recursive: true, withFileTypes: true }).filter((each) =>
        each.isFile(),
      );
      return values(files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8")).join());
    };
    for (const [key, value] of keys(1)) await call(leader, "PUT", `kv/${key}`, value);
    assert.deepEqual(await dumped(OLD, "old-dump"), []);
    assert.deepEqual(await dumped(NEW, "new-dump"), ["shown-10", "shown-11"]);
    // The server that answers applies the rule.
    for (const [server, shown] of [
      [older, []],
      [current, plain],
    ] as const) {
      const withValue: string[] = [];
      for (const [key, value] of keys(1)) {
        const rows = await eventually(key, async () => {
          const text = await call(server, "GET", `history/kv/${key}?stale`);
          return text.includes(`"${key}"`) && text;
        });
        if (rows.includes(btoa(value))) withValue.push(key);
      }
      assert.deepEqual(withValue, shown);
    }
    write("keys/keys.json", { key: Object.fromEntries(keys(2).map(([key, value]) => [`new/${key}`, { value }])) });
    assert.deepEqual(values(await type(NEW, "plan keys", 0, older)), ["shown-20", "shown-21"]);
  });

  await t.test("plan names the file of a name that no URL can hold, and dump leaves its node out", async () => {
    const node = { Node: "rds\r", Address: "192.0.2.1" };
    write("odd/services/rds.json", node);
    assert.doesNotMatch(await type(OLD, "plan odd", 1), /rds\.json/);
    assert.match(await type(NEW, "plan odd", 1, older), /rds\.json.*U\+000D/);
    await call(leader, "PUT", "catalog/register", node);
    assert.match(await type(OLD, "dump odd-old", 1), /400/);
    assert.match(await type(NEW, "dump odd-new", 0, older), /Left out node rds\S+: .*U\+000D/);
  });

  await t.test("kv import takes a space in place of the T", async () => {
    const ExpiresAt = new Date(Date.now() + 3_600_000).toISOString().replace("T", " ");
    write("export.json", [{ key: "expiring", value: btoa("x"), ExpiresAt }]);
    assert.match(await type(OLD, "kv import @export.json", 1), /ExpiresAt/);
    await type(NEW, "kv import @export.json", 0, older);
    assert.match(await type(NEW, "kv export expiring"), /"ExpiresAt"/);
  });

  await t.test("drain quotes an ID, and neither a command nor the log passes U+202E", async () => {
    await call(older, "PUT", "agent/service/register", { ID: "web;1", Name: "web" });
    await eventually("it is listed", async () => /web;1/.test(await call(leader, "GET", "catalog/service/web")));
    assert.match(await type(NEW, "services drain -id=web;1 -force -grace=0s", 0, older), /-end -id='web;1'$/m);
    for (const server of [older, current]) await call(server, "PUT", "agent/service/register", { Name: "a\u202eb" });
    await eventually("both have logged it", () => older.log.includes("a\u202eb") && current.log.includes("a\\u202eb"));
    assert.ok(!current.log.includes("\u202e"));
    assert.match(await type(OLD, "catalog services"), /^a\u202eb$/m);
    assert.match(await type(NEW, "catalog services", 0, older), /^a\\u202eb$/m);
  });

  await t.test("kv delete takes every key only with -all", async () => {
    const keys = () => call(leader, "GET", "kv/?keys");
    await call(leader, "PUT", "kv/kept", "x");
    const before = await keys();
    for (const prefix of ["/", ""]) assert.match(await type(NEW, `kv delete -recurse ${prefix}`, 1, older), /-all/);
    assert.equal(await keys(), before);
    for (const [tool, line, at] of [
      [NEW, "kv delete -recurse -all", older],
      [OLD, "kv delete -recurse /", current],
    ] as const) {
      await call(leader, "PUT", "kv/kept", "x");
      await type(tool, line, 0, at);
      assert.equal(await keys(), "[]");
    }
  });
});
