// The `locality` block.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../support/agent.ts";

test("services inherit the agent's locality unless they have their own", async () => {
  const { fetch, advance, stop } = await startTestAgent({
    settings: { locality: { region: "eu", zone: "eu-1" }, service: { id: "a", name: "web" } },
  });
  await fetch("PUT", "/v1/agent/service/register", { ID: "b", Name: "web" });
  await fetch("PUT", "/v1/agent/service/register", { ID: "c", Name: "web", Locality: { Region: "us", Zone: "us-2" } });
  await advance(5000);
  const rows: { ServiceLocality: { Zone: string } }[] = (await fetch("GET", "/v1/catalog/service/web")).json();
  assert.deepEqual(
    rows.map((row) => row.ServiceLocality.Zone),
    ["eu-1", "eu-1", "us-2"],
  );
  await stop();
});
