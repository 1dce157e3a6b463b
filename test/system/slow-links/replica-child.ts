// An application behind a slow link. It follows a tree, and prints a line of JSON for each state or failure.
//   replica-child.ts LIBRARY ADDRESS MANNER
const [library, address, manner] = process.argv.slice(2) as [string, string, "stream" | "polls" | "refresh"];
const { createClient, json, longPolls } = (await import(library)) as typeof import("../../../src/client/index.ts");

const client = createClient({ address, ...(manner === "polls" && { watchSource: longPolls }) });
const tree = client.kv.followTree("settings/", json(), manner === "refresh" ? { background: false } : {});
try {
  await tree.ready();
  for await (const { value } of tree.changes()) console.log(JSON.stringify({ keys: value.size }));
} catch (error) {
  console.log(JSON.stringify({ error: String(error) }));
}
await client.close();

export {};
