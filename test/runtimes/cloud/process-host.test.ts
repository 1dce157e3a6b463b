// Real files, programs and TLS, against a Kubernetes mock on loopback. Any other address fails before it is dialled.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { basename, join } from "node:path";
import { test } from "node:test";
import { discover } from "../../../runtimes/cloud/discover.ts";
import type { CloudRequest } from "../../../runtimes/cloud/cloud-host.ts";
import { processHost } from "../../../runtimes/cloud/process-host.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { testAuthority } from "../../support/test-authority.ts";

test("a kubeconfig's CA, client certificate and exec plugin work over TLS", async () => {
  const dir = temporaryDir();
  const authority = await testAuthority(dir.path);
  const stranger = await testAuthority(dir.path);
  const { cert, key, files } = await authority.issue("kubernetes");
  const api = createServer({ cert, key, ca: authority.pem, requestCert: true }, (request, reply) => {
    if (request.url?.startsWith("/moved")) reply.writeHead(302, { location: "/" });
    reply.end(JSON.stringify({ items: [{ status: { phase: "Running", podIP: "127.0.0.2" } }] }));
  });
  await once(api.listen(0, "127.0.0.1"), "listening");
  const server = `https://127.0.0.1:${(api.address() as AddressInfo).port}`;
  const real = processHost({ HOME: dir.path });
  const fetch = (request: CloudRequest) =>
    request.url.startsWith(`${server}/`) ? real.fetch(request) : assert.fail("not the mock");
  const find = (user: object, cluster = {}) => {
    const kubeconfig = join(dir.path, "config");
    const config = {
      "current-context": "x",
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      clusters: [{ name: "c", cluster: { server, "certificate-authority": authority.file, ...cluster } }],
      users: [{ name: "u", user }],
    };
    writeFileSync(kubeconfig, JSON.stringify(config));
    return discover({ ...real, fetch }, { provider: "k8s", kubeconfig });
  };
  const user = { "client-certificate": basename(files.cert_file), "client-key-data": btoa(key) };
  const env = [{ name: "OUT", value: JSON.stringify({ status: { clientCertificateData: cert, clientKeyData: key } }) }];
  const plugin = (script: string) => ({ exec: { command: "/bin/sh", args: ["-c", script], env } });
  try {
    assert.deepEqual(await find(user), ["127.0.0.2"]);
    assert.deepEqual(await find(plugin('echo note >&2; printf %s "$OUT"')), ["127.0.0.2"]);
    await assert.rejects(find({}));
    await assert.rejects(find(user, { "certificate-authority": stranger.file }), /certificate|issuer/i);
    await assert.rejects(find(user, { "tls-server-name": "other" }), /other/);
    await assert.rejects(find(user, { server: `${server}/moved` }), /status 302/);
    await assert.rejects(find(plugin("echo SECRET >&2; exit 3")), {
      message: "/bin/sh failed with code 3; run it by hand to see why",
    });
  } finally {
    api.close();
    dir.remove();
  }
});
