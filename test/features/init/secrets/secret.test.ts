// The text of a secret, and what each of the two reveals.
import assert from "node:assert/strict";
import { test } from "node:test";
import { newDatacenterKeys } from "../../../../src/features/init/keys/agent-ca.ts";
import {
  digestOfSecret,
  formatSecret,
  joinKeyOf,
  parseSecret,
  secretsOf,
} from "../../../../src/features/init/secrets/secret.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { TestPlatform } from "../../../support/agent.ts";

const names = { datacenter: "dc1", primaryDatacenter: "dc1", domain: "consul." };
const keys = {
  ...names,
  ...(await newDatacenterKeys(new TestPlatform({}))),
  rotation: null,
  hasMesh: true,
  grpcPort: -1,
};
const { server, client } = secretsOf(keys, "the-token");

test("a secret reads the same however it was saved or pasted", () => {
  const file = formatSecret(server);
  const word = file.trim().split("=")[1]!;
  for (const saved of [
    file,
    word,
    `\ufeff${file.trim()}\r\n`,
    `# PROCONSUL_SECRET=pcs1_old\n\n${file}`,
    `export PROCONSUL_SECRET="${word}"\n`,
    `PROCONSUL_SECRET = '${word}'`,
    `${file}OTHER=1\n`,
    `A=1\r\n${file.trim()}\r\nexport B="2"\r\n`,
    word.replaceAll(/.{76}/g, "$&\r\n"),
    `\`\`\`sh\n${word}\n\`\`\`\n`,
  ])
    assert.deepEqual(parseSecret(saved), server, saved.slice(0, 30));
});

test("a secret that was cut or changed anywhere is refused, and not shown", () => {
  const word = formatSecret(client).trim().split("=")[1]!;
  // The last character has bits to spare.
  for (let at = 0; at < word.length - 1; at++)
    for (const damaged of [word.slice(0, at), word.slice(0, at) + (word[at] === "A" ? "B" : "A") + word.slice(at + 1)])
      assert.throws(
        () => parseSecret(damaged),
        (error) => error instanceof OperationalError && !error.message.includes(word.slice(5, 15)),
      );
});

test("the secret of client agents has no key of the servers", () => {
  for (const key of ["PRIVATE KEY", keys.gossipKey, keys.caSecrets[0]!, "the-token"]) {
    assert.ok(JSON.stringify(server).includes(key));
    assert.ok(!JSON.stringify(client).includes(key));
  }
});

test("another datacenter and each lock-out have a join key of their own", () => {
  const all = [
    joinKeyOf("ca", "dc1", 0),
    joinKeyOf("ca", "dc1", 1),
    joinKeyOf("ca", "dc2", 0),
    joinKeyOf("b", "dc1", 0),
  ];
  assert.equal(new Set(all.map((bytes) => bytes.toHex())).size, 4);
});

test("a new gossip key outdates only the secret of servers, and a new token neither", () => {
  const digests = (...given: Parameters<typeof secretsOf>) => Object.values(secretsOf(...given)).map(digestOfSecret);
  assert.deepEqual(digests(keys, "another"), [digestOfSecret(client), digestOfSecret(server)]);
  const [ofClients, ofServers] = digests({ ...keys, gossipKey: "new" }, "the-token");
  assert.deepEqual([ofClients === digestOfSecret(client), ofServers === digestOfSecret(server)], [true, false]);
});
