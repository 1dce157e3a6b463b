// What the tests of the certificate authority share.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import type { TestContext } from "node:test";
import type { CaRoots, LeafCertificate } from "../../../src/types/ca.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, type TestReply } from "../../support/agent.ts";

export const ROOTS = "/v1/connect/ca/roots";
export const CONFIG = "/v1/connect/ca/configuration";
export const LEAF = "/v1/agent/connect/ca/leaf/";
export const HOUR_MS = 3_600_000;

export async function start(t: TestContext, options: TestAgentOptions = {}): Promise<TestAgent> {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  return agent;
}

export async function ok(pending: Promise<TestReply>): Promise<TestReply> {
  const reply = await pending;
  assert.equal(reply.status, 200, reply.text);
  return reply;
}

export const rootsOf = async (agent: TestAgent): Promise<CaRoots> => (await ok(agent.fetch("GET", ROOTS))).json();
export const leafOf = async (agent: TestAgent, tail = "web"): Promise<LeafCertificate> =>
  (await ok(agent.fetch("GET", LEAF + tail))).json();

/** Checks the signatures from a chain up to a root with Node's X.509, which shares no code with ours. */
export function chainsTo(chain: string, root: string): boolean {
  const signs = (issuer: X509Certificate, cert: X509Certificate): boolean =>
    cert.checkIssued(issuer) && cert.verify(issuer.publicKey);
  const [leaf, cross] = chain.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem)) as [
    X509Certificate,
    X509Certificate?,
  ];
  const trusted = new X509Certificate(root);
  return signs(trusted, leaf) || (cross !== undefined && signs(cross, leaf) && signs(trusted, cross));
}

/** Moves both clocks at once, so that each due timer fires once rather than for every interval. */
export function skip({ platform, running }: TestAgent, ms: number): void {
  const now = platform.now.bind(platform);
  const wall = platform.wall.bind(platform);
  const wakeAt = platform.wakeAt.bind(platform);
  platform.now = () => now() + ms;
  platform.wall = () => wall() + ms;
  platform.wakeAt = (at) => wakeAt(at === null ? null : at - ms);
  const turnTo = platform.turnTo.bind(platform);
  platform.turnTo = (at) => turnTo(at - ms);
  running.wake();
}

/** Moves only the wall clock, as a correction by NTP does. */
export function setBack({ platform }: TestAgent, ms: number): void {
  const wall = platform.wall.bind(platform);
  platform.wall = () => wall() - ms;
}
