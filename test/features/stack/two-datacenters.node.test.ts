// Stacks in two real datacenters that share a primary, and stacks that version 0.3.0 applied.
import assert from "node:assert/strict";
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { prefixOf } from "../../../src/features/stack/ledger.ts";
import { Random } from "../../../src/util/random.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { GroupProcesses } from "../../system/clusters/group.ts";
import { ACL, site } from "./site.ts";

const rules = (name: string) => `key_prefix "${name}/" { policy = "read" }\n`;
const defaults = (name: string, meta: string) => `kind = "service-defaults"\nname = "${name}"\nmeta { by = ${meta} }`;

async function pair(t: TestContext, hasAcls = true) {
  const wan = await freePorts(2);
  const tokens = 'tokens { initial_management = "root"\nagent = "root"\nreplication = "root" }';
  const acl = `acl { enabled = true\ndefault_policy = "${ACL.acl.default_policy}"\nenable_token_replication = true\n${tokens} }`;
  const groups: GroupProcesses[] = [];
  t.after(() => Promise.all(groups.map((group) => group.stop())));
  for (const [at, port] of wan.entries()) {
    const joining = [`-serf-wan-port=${port}`, `-retry-join-wan=127.0.0.1:${wan[0]}`, "-retry-interval-wan=1s"];
    const config = `primary_datacenter = "dc1"\n${hasAcls ? acl : ""}`;
    groups.push(
      await GroupProcesses.start(["node"], { words: [`-datacenter=dc${at + 1}`, ...joining, "-hcl", config] }),
    );
  }
  const tools = await site(t, {});
  const at = (datacenter: number) => {
    tools.state.env["CONSUL_HTTP_ADDR"] = groups[datacenter - 1]!.servers[0]!.base;
    return tools;
  };
  for (const [from, to] of [
    [1, 2],
    [2, 1],
  ] as const)
    await eventually(`dc${from} to reach dc${to}`, () =>
      at(from)
        .call("GET", `catalog/nodes?dc=dc${to}`)
        .then(
          (nodes) => nodes.length > 0,
          () => false,
        ),
    );
  return { ...tools, at, groups };
}

test("a global record has one owner in all datacenters", async (t) => {
  const { at, write, groups } = await pair(t);
  const shared = {
    "acl/policies/p.hcl": rules("a"),
    "acl/roles/r.hcl": 'policies = ["p"]',
    "config/web.hcl": defaults("web", '"one"'),
  };
  write(shared, "one/infra");
  await at(1).type("apply ./one/infra -yes");
  const all = () =>
    Promise.all(["acl/policies", "acl/roles", "config/service-defaults"].map((path) => at(1).call("GET", path)));
  const before = await all();
  write({ ...shared, "keys/two": "1" }, "two/infra");
  assert.match(await at(2).type("apply ./two/infra -yes"), /Left to the stack "infra" in the datacenter "dc1"/);
  write({ "acl/policies/p.hcl": rules("b") }, "two/infra");
  await at(2).stops("apply ./two/infra -yes -overwrite -take-over", /in the datacenter "dc1" owns policy "p"/);
  await at(1).stops("apply ./two/infra -yes -datacenter dc2", /in the datacenter "dc1" owns policy "p"/);
  write(Object.fromEntries(Object.keys(shared).map((name) => [name, null])), "two/infra");
  await at(2).type("apply ./two/infra -yes");
  assert.deepEqual(await all(), before);

  write({ "acl/policies/second.hcl": rules("b") }, "two/infra");
  await at(2).type("apply ./two/infra -yes");
  write({ "acl/policies/second.hcl": rules("c") }, "one/infra");
  await at(1).stops("apply ./one/infra -yes", /in the datacenter "dc2" owns policy "second"/);
  await groups[1]!.stop();
  await at(1).stops("apply ./one/infra -yes", /"dc2" own[^]*was not checked may own policy "second"/);
  assert.match(await at(1).type("plan ./one/infra -take-over"), /policy second +secret, not shown/);
  assert.match(await at(1).type("dump ./copy"), /Left out for that reason: 1 policy[^]*Wrote 3 records/);
  assert.match(await at(1).type("dump ./whole -unchecked"), /Wrote 4 records/);
  write({ "acl/policies/second.hcl": null, "acl/policies/p.hcl": rules("d") }, "one/infra");
  await at(1).type("apply ./one/infra -yes");
});

test("an apply stops if a stack in another datacenter claims its global record after the last plan", async (t) => {
  const { at, write } = await pair(t);
  write({ "config/web.hcl": defaults("web", '"one"') }, "one/infra");
  write({ "config/web.hcl": defaults("web", '"two"'), "keys/two": "1" }, "two/infra");
  // The apply in dc2 has its lock and its plan. Just before it writes its ledger, a whole apply runs in dc1.
  const send = globalThis.fetch;
  let hasRaced = false;
  t.mock.method(globalThis, "fetch", async (url: string, init?: RequestInit) => {
    const body = /\/v1\/(once\/)?txn/.test(url) ? await new Response(init?.body).text() : "";
    if (!hasRaced && /"Verb":"(?:set|cas)"/.test(body) && body.includes(prefixOf("infra"))) {
      hasRaced = true;
      await at(1).type("apply ./one/infra -yes");
      at(2);
    }
    return send(url, init);
  });
  const said = await at(2).type("apply ./two/infra -yes", 1);
  assert.ok(hasRaced, said);
  assert.equal(await at(2).call("GET", "kv/two"), null, "it wrote none of its records");
  assert.match(said, /a stack in another datacenter has just claimed config "?service-defaults\/web/);
  assert.equal((await at(1).call("GET", "config/service-defaults/web")).Meta.by, "one");
});

test("the copy of another datacenter's secret key is not shown", async (t) => {
  const { at, write, state } = await pair(t);
  write({ "keys.hcl": 'key "db" { from_env = "DB" }' });
  state.env["DB"] = "copied-secret";
  await at(1).type("apply ./infra -yes");
  await at(2).type("kv put db copied-secret");
  write({ "keys/db": "mine" }, "other");
  assert.match(await at(2).type("plan ./other"), /key db +secret, not shown/);
  assert.match(await at(2).type("dump ./copy"), /Secrets are not in the files/);
});

for (const hasAcls of [true, false])
  test(`a secondary's stack changes and deletes its config entries, ${hasAcls ? "with" : "without"} ACLs`, async (t) => {
    const { at, write } = await pair(t, hasAcls);
    write({ "keys/a": "1" });
    for (const by of ["first", "second", undefined]) {
      write({ "config/web.hcl": by ? defaults("web", `"${by}"`) : null });
      await at(2).type("apply ./infra -yes");
      assert.equal((await at(1).call("GET", "config/service-defaults/web"))?.Meta.by, by);
      write({ "config/web.hcl": defaults("web", '"other"') }, "other");
      if (by) await at(1).stops("apply ./other -yes", /in the datacenter "dc2" owns config/);
    }
  });

test("the stacks of version 0.3.0 keep their records, also one that both datacenters list", async (t) => {
  const { at, write, clone } = await pair(t);
  const node = 'Node = "db"\nAddress = "10.0.0.1"\nService { Service = "pg" }\n';
  const files = { "keys/a": "1", "keys/b": "1", "keys/c": "1", "acl/policies/p.hcl": rules("a") };
  for (const name of ["one", "two", "stranger"]) clone(`https://git.example.com/${name}`, name);
  write({ ...files, "services/pg.hcl": `${node}NodeMeta { old = "1" }` }, "one/infra");
  write(files, "two/infra");
  // What 0.3.0 left after it had applied "one" in dc1, and "two" in dc2.
  const { ID } = await at(1).call("PUT", "acl/policy", { Name: "p", Rules: rules("a") });
  await at(1).call("PUT", "catalog/register", {
    Node: "db",
    Address: "10.0.0.1",
    NodeMeta: { old: "1" },
    Service: { Service: "pg" },
  });
  const inBoth = {
    "policy p": { Hashes: ["e9687753a8162da8"], ID },
    "key a": { Hashes: ["c163e16c4f446c2f"] },
    "key b": { Hashes: ["8de1355f674156c8"] },
    "key c": { Hashes: ["70984636fe45a94a"] },
  };
  const inFirst = { "node db": { Hashes: ["aa61bacd99abf729"] }, "service db/pg": { Hashes: ["bff6f53845660562"] } };
  for (const [index, Owned] of [{ ...inBoth, ...inFirst }, inBoth].entries()) {
    for (const key of ["a", "b", "c"]) await at(index + 1).call("PUT", `kv/${key}`, 1);
    await at(index + 1).call("PUT", "kv/proconsul/stacks/infra/0", { Format: 1, Stack: "infra", Env: "", Owned });
  }
  await eventually("the policy's copy", async () =>
    (await at(2).call("GET", "acl/policies")).some(({ Name }) => Name === "p"),
  );

  write({ "keys/a": "1", "keys/z": "1" }, "stranger/infra");
  await at(1).stops("apply ./stranger/infra -yes", /only 1 of the 6 records/);
  write({ "acl/policies/p.hcl": null }, "two/infra");
  assert.match(await at(2).type("apply ./two/infra -yes"), /"dc1" has it too[^]*0 to delete, 1 to release/);
  write({ "keys/c": null, "services/pg.hcl": node }, "one/infra");
  assert.match(await at(1).type("apply ./one/infra -yes"), /- NodeMeta[^]*\n0 to add, 1 to change, 1 to delete\.\n/);
  await at(1).stops("apply ./stranger/infra -yes -delete-all", /was applied from "git.example.com\/one/);
});

type Files = Record<string, string>;
const LINK = "a link to a secret";

/** A random file for a stack's folder. Few names serve all stacks, so that they meet. */
function randomFile(random: Random, seed: number): [path: string, content: string] {
  const name = `s${seed}-${random.below(4)}`;
  const value = `v${random.below(2)}`;
  const secret = '{ from_env = "SECRET" }';
  const meta = name.endsWith("0") ? `NodeMeta { team = "${value}" }` : "";
  const choices: [string, string][] = [
    [`keys/${name}`, random.below(4) === 0 ? LINK : value],
    ["keys.hcl", `key "${name}" { from_env = "SECRET" }`],
    [`acl/policies/${name}.hcl`, rules(value)],
    [`acl/roles/${name}.hcl`, `ServiceIdentities { ServiceName = "${value}" }`],
    [`config/${name}.hcl`, defaults(name, random.below(3) === 0 ? secret : `"${value}"`)],
    [
      `services/${name}.hcl`,
      `Node = "db${seed}"\nAddress = "10.0.0.1"\nService { Service = "${name}"\nTags = ["${value}"] }\n${meta}`,
    ],
  ];
  return choices[random.below(choices.length)]!;
}

/** The records that a folder's files stand for. Only keys and services belong to one datacenter. */
const recordsOf = (files: Files, datacenter: number): string[] =>
  Object.entries(files).flatMap(([path, content]) => {
    if (path === "release.txt") return [];
    const plain = path === "keys.hcl" ? `keys/${content.split('"')[1]}` : path.replace(".hcl", "");
    return /^(?:keys|services)/.test(plain) ? `dc${datacenter} ${plain}` : plain;
  });

function releaseLineFor(record: string, seed: number): string {
  const [folder, name] = record.split(/[ /]/).slice(-2);
  const words = {
    keys: "key ",
    policies: "policy ",
    roles: "role ",
    config: "service-defaults ",
    services: `service db${seed}/`,
  };
  return words[folder!] + name;
}

test("three stacks and a person at random: no apply changes what it does not own, or shows a secret", async (t) => {
  const { at, write, clone, root, state } = await pair(t);
  write({ secret: "s3cret-of-a-file" }, ".");
  /** Each record's version, as the servers tell it. */
  const versions = async (seed: number): Promise<Map<string, number>> => {
    const all = new Map<string, number>();
    const lists = { "acl/policies": "acl/policies", "acl/roles": "acl/roles", config: "config/service-defaults" };
    for (const [folder, path] of Object.entries(lists))
      for (const { Name, ModifyIndex } of await at(1).call("GET", path)) all.set(`${folder}/${Name}`, ModifyIndex);
    for (const dc of [1, 2]) {
      for (const { Key, ModifyIndex } of (await at(dc).call("GET", "kv/s?recurse")) ?? [])
        all.set(`dc${dc} keys/${Key}`, ModifyIndex);
      const { Node, Services } = await at(dc).call("GET", `catalog/node/db${seed}`);
      assert.deepEqual([Node.Meta.rack, (await at(dc).call("GET", `health/node/db${seed}`)).length], ["7", 1]);
      for (const [id, { ModifyIndex }] of Object.entries<{ ModifyIndex: number }>(Services))
        all.set(`dc${dc} services/${id}`, ModifyIndex);
    }
    return all;
  };
  const seen = new Set<string>();
  const seeds = process.env["STACK_SEEDS"]
    ? Array.from({ length: +process.env["STACK_SEEDS"] }, (_, n) => n + 1)
    : [1, 2];
  for (const seed of seeds) {
    const random = new Random(seed);
    const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
    for (const dc of [1, 2])
      await at(dc).call("PUT", "catalog/register", {
        Node: `db${seed}`,
        Address: "10.0.0.1",
        NodeMeta: { rack: "7" },
        Check: { Name: "disk" },
      });
    // Two have the same name, and any of them may be applied under a name that is not its own.
    const stacks = [1, 1, 2].map((dc, n) => ({
      n,
      dc,
      name: `s${seed}-${n % 2}`,
      files: {} as Files,
      past: [{}] as Files[],
    }));
    const owners = new Map<string, number>();
    const held = new Set<string>();
    for (let step = 0; step < 90; step++) {
      const stack = pick(stacks);
      const { dc, n } = stack;
      const files = { ...stack.files };
      const path = pick(Object.keys(files).filter((each) => each !== "release.txt"));
      const what = pick(["edit", "edit", "edit", "drop", "rename", "release", "revert", "person", "stranger"]);
      const [newPath, content] = randomFile(random, seed);
      if (what === "edit") files[newPath] = content;
      else if (what === "person") {
        const name = `s${seed}-${random.below(4)}`;
        await at(dc).call(pick(["PUT", "PUT", "DELETE"]), `kv/${name}`, "by hand");
        const Policies = (await at(1).call("GET", "acl/policies")).filter(({ Name }) => Name.startsWith(`s${seed}-`));
        if (Policies.length > 0)
          held.add((await at(1).call("PUT", "acl/token", { Policies: [{ ID: pick(Policies).ID }] })).Policies[0].ID);
      } else if (path !== undefined && what !== "revert" && what !== "stranger") {
        delete files[path];
        if (what === "rename" && /^(?:acl|keys\/)/.test(path))
          files[path.replace(/-\d/, `-${random.below(6)}`)] = stack.files[path]!;
        if (what === "release")
          files["release.txt"] = releaseLineFor(recordsOf({ [path]: stack.files[path]! }, dc)[0]!, seed);
      }
      stack.files = what === "revert" ? pick(stack.past) : files;

      // Every run has a fresh checkout.
      rmSync(join(root, "checkout"), { recursive: true, force: true });
      clone(`https://git.example.com/team-${n}`, "checkout");
      write(stack.files, "checkout/infra");
      for (const each of Object.keys(stack.files).filter((name) => stack.files[name] === LINK)) {
        rmSync(join(root, "checkout/infra", each));
        symlinkSync(join(root, "secret"), join(root, "checkout/infra", each));
      }
      state.env["SECRET"] = `s3cret-of-stack-${n}`;
      const other = stacks[1 - n];
      const isStranger = what === "stranger" && other !== undefined && [...owners.values()].includes(other.n);
      const flags = `./checkout/infra -stack ${isStranger ? other.name : stack.name} -delete-all${pick(["", " -overwrite"])}`;
      const before = await versions(seed);
      const policies = await at(1).call("GET", "acl/policies");
      const planned = await at(dc).run(`plan ${flags} -format json`);
      const { code, output } = await at(dc).run(`apply ${flags} -yes`);
      const where = `seed ${seed}, step ${step}, ${what} in stack ${n}:\n${output}`;
      assert.equal(code, planned.code, where);
      assert.doesNotMatch(planned.output + output, new RegExp(`s3cret|${btoa("s3cret")}|Failed`), where);

      const after = await versions(seed);
      const wanted = recordsOf(stack.files, dc);
      for (const record of new Set([...before.keys(), ...after.keys()])) {
        const isOwn = owners.has(record) ? owners.get(record) === n : wanted.includes(record);
        const isReleased = !wanted.includes(record) && stack.files["release.txt"] === releaseLineFor(record, seed);
        if (code !== 0 || !isOwn || isReleased)
          assert.equal(after.get(record), before.get(record), `${record}, ${where}`);
      }
      const ids = (all: { ID: string }[]) => new Set(all.map(({ ID }) => ID));
      const was = ids(policies);
      const is = ids(await at(1).call("GET", "acl/policies"));
      const isReplaced = [...was].some((id) => held.has(id) && !is.has(id)) && [...is].some((id) => !was.has(id));
      assert.ok(!isReplaced, `a token has lost a policy that got a new name, ${where}`);
      for (const [words] of output.matchAll(
        /renamed|to release|Left to|"dc\d" owns|was applied from|by hand|secret, not/g,
      ))
        seen.add(words.replace(/\d/, ""));
      if (code !== 0) stack.files = stack.past.at(-1)!;
      else {
        for (const [record, owner] of owners) if (owner === n && !wanted.includes(record)) owners.delete(record);
        for (const record of wanted) if (!owners.has(record)) owners.set(record, n);
        stack.past.push(stack.files);
      }
    }
  }
  assert.equal(seen.size, 7, `the runs met only ${[...seen].join(", ")}`);
});
