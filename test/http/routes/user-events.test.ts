import assert from "node:assert/strict";
import { test } from "node:test";
import { as, manage, newToken, ROOT, withServer } from "../../agent/acl/fixture.ts";

test("the whole list of events is encoded once for each new event, and never shown in place of a part", () =>
  withServer(async (agent) => {
    const list = (token = ROOT, query = "") =>
      agent.running.handle(agent.request("GET", `/v1/event/list${query}`, undefined, as(token)));
    const shown = async (token?: string, query?: string): Promise<string[]> =>
      JSON.parse((await list(token, query)).body as string).map(({ Name, Payload }) => `${Name} ${Payload}`);
    const { secret } = await newToken(agent, 'event "b" { policy = "read" }');
    await manage(agent, "PUT", "event/fire/a", "1");
    assert.equal(await list(), await list());
    assert.deepEqual([await shown(), await shown(secret)], [["a MQ=="], []]);
    await manage(agent, "PUT", "event/fire/b");
    assert.deepEqual(await shown(), ["a MQ==", "b null"]);
    assert.deepEqual([await shown(secret), await shown(ROOT, "?name=a")], [["b null"], ["a MQ=="]]);
  }));
