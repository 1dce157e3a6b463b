// A sign-in page must not answer a check in the place of its service.
import assert from "node:assert/strict";
import { test } from "node:test";
import { httpProbe } from "../../../runtimes/cloudflare/checker/probes.ts";
import { followRedirects } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbeRequest } from "../../../src/platform.ts";

const SERVICE = "https://app.example/health";
const ACCESS = "https://team.access.example/cdn-cgi/access/login/app.example?kid=secret";
const ELSEWHERE = [
  "https://id.example/o/auth?client_id=a&response_type=code",
  "https://id.example/idp?SAMLRequest=a",
  "https://id.example/users/sign_in",
  "https://id.example/login?next=/health",
];
const ORDINARY = ["https://www.app.example/health", "https://app.example/login", "https://new.example/login/health"];

const asked = (isCheck: boolean) =>
  ({
    url: SERVICE,
    method: "GET",
    headers: [],
    body: "",
    followRedirects: true,
    isCheck,
  }) as unknown as HttpProbeRequest;
const outcome = (answer: Promise<{ status: number }>): Promise<string> =>
  answer.then(({ status }) => `${status}`, String);

const onWorker = (location: string, isCheck = true): Promise<string> =>
  outcome(
    httpProbe(async ({ url }) =>
      url === SERVICE ? new Response(null, { status: 302, headers: { location } }) : new Response(),
    ).request(asked(isCheck)),
  );
const onMachine = (location: string): Promise<string> =>
  outcome(
    followRedirects(asked(true), async ({ url }) => ({
      status: url === SERVICE ? 302 : 200,
      reason: "",
      body: null,
      location,
    })),
  );

test("a Worker's check fails at a sign-in page, and follows other redirects", async () => {
  for (const location of [ACCESS, ...ELSEWHERE])
    assert.match(await onWorker(location), /redirected to the sign-in page/);
  for (const location of ORDINARY) assert.equal(await onWorker(location), "200", location);
  assert.doesNotMatch(await onWorker(ACCESS), /secret/);
  assert.equal(await onWorker(ACCESS, false), "200");
});

test("on a machine, only the page of Cloudflare Access fails a check", async () => {
  assert.match(await onMachine(ACCESS), /redirected to the sign-in page/);
  for (const location of [...ELSEWHERE, ...ORDINARY]) assert.equal(await onMachine(location), "200", location);
});
