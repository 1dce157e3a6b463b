// Certificates and holders for the TLS tests.
import { after } from "node:test";
import { NodeTls } from "../../../../runtimes/node/tls/agent-tls.ts";
import type { AgentConfig } from "../../../../src/index.ts";
import { testConfig } from "../../../support/agent.ts";
import { temporaryDir } from "../../../support/eventually.ts";
import { type TestAuthority, testAuthority, type TestCertificate } from "../../../support/test-authority.ts";

interface Fixture {
  dir: string;
  ours: TestAuthority;
  other: TestAuthority;
  server: TestCertificate;
  client: TestCertificate;
  /** Closes the listener after the file's tests, and returns its port. */
  portOf(opening: Promise<{ port: number; close(): Promise<void> }>): Promise<number>;
}

export async function fixture(): Promise<Fixture> {
  const { path: dir, remove } = temporaryDir();
  const ours = await testAuthority(dir);
  const other = await testAuthority(dir);
  const server = await ours.issue("server.dc1.consul");
  const client = await ours.issue("client.dc1.consul");
  const listeners: { close(): Promise<void> }[] = [];
  after(() => Promise.all(listeners.map((each) => each.close())).then(remove));
  const portOf: Fixture["portOf"] = async (opening) => {
    listeners.push(await opening);
    return (await opening).port;
  };
  return { dir, ours, other, server, client, portOf };
}

export const LOCAL = { address: "127.0.0.1", port: 0 };

/** A configuration whose `tls.defaults` are given. `verify_gossip` may be among them. */
export const configWith = ({ verify_gossip, ...defaults }: Record<string, unknown>, more: object = {}): AgentConfig =>
  testConfig({ settings: { tls: { defaults, internal_rpc: { verify_gossip } }, ...more } });

export const holder = (defaults: Record<string, unknown>, more: object = {}): NodeTls =>
  new NodeTls(configWith(defaults, more), () => {});
