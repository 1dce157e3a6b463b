// A key in the query of a URL's check reaches the checked service, and no reader.
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashOf } from "../../../src/features/stack/bodies.ts";
import { site } from "./site.ts";

const URL = "http://127.0.0.1:1";
const pay = (path: string) => ({ "services/pay.hcl": `ID = "pay"\nURL = "${URL}"\nCheckPath = ${path}` });
const READS = ["catalog/service/pay", "health/service/pay", "agent/services", "agent/service/pay", "kv/?recurse"];

async function assertHidden({ call }: Awaited<ReturnType<typeof site>>, shown: string): Promise<void> {
  for (const path of READS) assert.doesNotMatch(JSON.stringify(await call("GET", path)), /hush/, path);
  assert.equal((await call("GET", "agent/service/pay")).Meta.check_path, shown);
}

test("the values of a check's query stay out of the catalog, and a plan notices when they change", async (t) => {
  const place = await site(t, pay('"/up?apikey=hush-1&full=1&code=hush-2"'));
  const { type, write, state } = place;
  const sent: string[] = [];
  const { fetch } = state.agent;
  t.mock.method(state.agent, "fetch", (url: string, init?: RequestInit) => {
    if (url.includes("/service/register")) sent.push(JSON.parse(String(init!.body)).Check.HTTP);
    return fetch(url, init);
  });
  await type("apply ./infra -yes");
  await assertHidden(place, "/up?apikey=***&full=1&code=***");
  assert.match(await type("plan ./infra"), /No changes/);

  write(pay('"/up?apikey=hush-1&full=1&code=hush-3"'));
  assert.match(await type("plan ./infra -out ./saved"), /1 to change/);
  assert.doesNotMatch(await type("apply ./saved"), /hush/);
  assert.match(await type("plan ./infra"), /No changes/);
  assert.deepEqual(
    sent,
    [2, 3].map((n) => `${URL}/up?apikey=hush-1&full=1&code=hush-${n}`),
  );

  write(pay('"/up?code=hush-4"'));
  await type("apply ./infra -yes");
  assert.match(await type("dump ./copy/infra"), /set URL_PAY_CHECKPATH/);
  state.env["URL_PAY_CHECKPATH"] = "/up?code=hush-4";
  assert.match(await type("plan ./copy/infra"), /No changes/);
});

test("the next apply cleans a record of 0.8.0, and does not take it for a change by hand", async (t) => {
  const place = await site(t, pay('"/up"'));
  const { type, write, call } = place;
  await type("apply ./infra -yes");
  const CheckPath = "/up?code=hush";
  const { Meta, Address, Port } = await call("GET", "agent/service/pay");
  const Check = { HTTP: URL + CheckPath, Interval: "10s" };
  const old = { ID: "pay", Name: "pay", Address, Port, Check, Meta: { ...Meta, check_path: CheckPath } };
  await call("PUT", "agent/service/register?prefer-servers&take-over", old);
  const page = await call("GET", "kv/proconsul/stacks/infra/0?raw");
  const hash = hashOf({ kind: "url", name: "pay" }, { Name: "pay", URL, CheckPath, Interval: "10s" });
  page.Owned["url pay"].Hashes = [hash];
  await call("PUT", "kv/proconsul/stacks/infra/0", page);

  write(pay(`"${CheckPath}"`));
  assert.doesNotMatch(await type("apply ./infra -yes"), /hush|by hand/);
  await assertHidden(place, "/up?code=***");
  // A plain hash would let a reader try guesses quickly.
  assert.notDeepEqual((await call("GET", "kv/proconsul/stacks/infra/0?raw")).Owned["url pay"].Hashes, [hash]);
  assert.match(await type("plan ./infra"), /No changes/);
});

test("a check's query may come from a variable, without a warning", async (t) => {
  const place = await site(t, pay('{ from_env = "CHECK" }'));
  const { type, state } = place;
  for (const key of ["hush-1", "hush-2"]) {
    state.env["CHECK"] = `/up?k=${key}`;
    assert.doesNotMatch(await type("apply ./infra -yes"), /No changes|readable|hush/);
    await assertHidden(place, "/up?k=***");
  }
  assert.match(await type("plan ./infra"), /No changes/);
});
