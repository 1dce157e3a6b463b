// Credentials in URLs stay out of /v1/agent/self, the status of backups and the log.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { archiveAccess } from "../../runtimes/node/backup/open-archive.ts";
import { shownUrl } from "../../src/config/backup.ts";
import { hidePasswords } from "../../src/util/secrets.ts";

test("URL redaction hides a password containing @, and a token used as the user name", () => {
  assert.equal(hidePasswords("https://me@corp:p@ss@host/a@b"), "https://me@corp:hidden@host/a@b");
  assert.equal(hidePasswords("https://tok@host:1/ https://tok:@host"), "https://hidden@host:1/ https://hidden@host");
});

test("URL redaction hides a password that is not percent-encoded, and leaves an @ in a path alone", () => {
  for (const password of ["se/cret", "/secret", "se?cret", "se#cret", "50%/x@y"])
    assert.equal(hidePasswords(`http://u:${password}@host:9000/a`), "http://u:hidden@host:9000/a");
  for (const url of [
    "http://host:80/a@b",
    "http://[::1]:80/a@b",
    "http://host/a:b/c@d",
    "http://host:80?to=a@b",
    "http://host:{{Port}}/?to=a@b",
  ])
    assert.equal(hidePasswords(url), url);
});

test("the URL of a backup archive is shown without secrets, even if they are not percent-encoded", () => {
  for (const [url, shown] of [
    ["s3://AKIA:se/cret@bucket/a?region=r", "s3://bucket/a?region=r"],
    ["s3://bucket/a@b?region=r&endpoint=http://u:p@host", "s3://bucket/a@b?region=r"],
    ["https://host/a?sig=se@cret", "https://<hidden>"],
    ["redis://:se?cret@host/0", "redis://<hidden>"],
    ["https://u:se/cret@host/a?sig=x", "https://host/a"],
    ["file:///a@b", "file:///a@b"],
  ] as const)
    assert.equal(shownUrl(url), shown);
});

test("a backup archive error does not leak the secrets in the archive's URL", async () => {
  const server = createServer((request, reply) =>
    reply.writeHead(403, { connection: "close" }).end(`Cannot GET ${request.url}`),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  try {
    for (const url of [`http://${host}/a?sig=hunter2`, `r2://b/a?endpoint=http://u:hunter2@${host}`]) {
      const { storage } = await archiveAccess(url, "", { R2_ACCESS_KEY_ID: "a", R2_SECRET_ACCESS_KEY: "b" });
      await assert.rejects(storage.get("x"), ({ message }) => !message.includes("hunter2"));
    }
  } finally {
    server.close();
  }
});
