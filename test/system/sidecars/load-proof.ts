// Under steady load through real sidecars, no request fails while the mesh changes or its control plane fails.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { eventually } from "../../support/eventually.ts";
import { GroupProcesses } from "../clusters/group.ts";
import { freePorts } from "../../support/ports.ts";
import { call, dial, exchange, firstBytes, httpApp, intentions, Site, speaks, tcpApp } from "./mesh.ts";

/** How many more requests must pass after each event. */
const AFTERWARDS = 1000;

test("no request fails while the mesh changes", async (t) => {
  // Services rightly lose their traffic once gossip declares their agent dead. On a busy machine a restart takes that long.
  const patience = "gossip_lan { suspicion_mult = 60 }";
  const group = await GroupProcesses.start(["node", "node", "node"], {
    words: ["-hcl", 'connect { enabled = true } default_intention_policy = "deny"', "-hcl", patience],
  });
  t.after(() => group.stop());
  await group.settled();
  const site = await Site.start({
    role: "client",
    node: "worker",
    config: { connect: { enabled: true } },
    args: group.servers.map(({ serfAddress }) => `-retry-join=${serfAddress}`),
  });
  t.after(() => site.stop());
  const [toApi, toDb] = (await freePorts(2)) as [number, number];
  await site.write(
    speaks("api", "http"),
    speaks("canary", "http"),
    ...["api", "canary", "db"].map((name) => intentions(name, { web: "allow" })),
  );
  for (const Name of ["api", "canary"]) await site.sidecar({ Name, Port: await site.serve(httpApp(Name)) });
  const db = await site.sidecar({ Name: "db", Port: await site.serve(tcpApp("db")) });
  await site.sidecar(
    { Name: "web" },
    {
      Upstreams: [
        { DestinationName: "api", LocalBindPort: toApi },
        { DestinationName: "db", LocalBindPort: toDb },
      ],
    },
  );
  await eventually("both answer", async () => (await call(toApi)).status === 200 && (await firstBytes(toDb)) === "db");

  const failures: string[] = [];
  let count = 0;
  let last = "";
  let isOver = false;
  let hasFailed = false;
  const open = connect(toDb, "127.0.0.1");
  await exchange(open);
  const repeat = async (attempt: () => Promise<string | false>): Promise<void> => {
    // oxlint-disable-next-line no-unmodified-loop-condition -- the end of the test sets it
    for (; !isOver && failures.length < 20; count++) {
      const fault = await attempt();
      if (fault !== false) failures.push(fault);
    }
  };
  const request = async (): Promise<string | false> => {
    const { status, text, name } = await call(toApi, "/", { method: "POST", body: "x" });
    last = name;
    return status !== 200 && `HTTP: ${status} ${text}`;
  };
  // Each new TCP connection is a new handshake between the sidecars.
  const handshake = async () => (await firstBytes(toDb)) !== "db" && "a new connection";
  const echo = async () => (await exchange(open, "x")) !== "x" && "the open connection";
  const load = Promise.all([request, request, request, handshake, handshake, echo].map(repeat));
  t.after(() => ((isOver = true), open.destroy()));

  const shiftTo = async (Service: string): Promise<void> => {
    await eventually("the write passes", () =>
      site.write({ Kind: "service-splitter", Name: "api", Splits: [{ Weight: 100, Service }] }).then(
        () => true,
        () => false,
      ),
    );
    await eventually(`${Service} answers`, () => last === Service || failures.length > 0);
  };
  const serialOfDb = async (): Promise<string> => {
    const socket = dial(db.port, await site.leaf("web"));
    await exchange(socket);
    const { serialNumber } = (socket as TLSSocket).getPeerCertificate();
    socket.destroy();
    return serialNumber;
  };
  const events: Record<string, () => Promise<unknown>> = {
    async "a split changes"() {
      for (let round = 0; round < 10; round++) await shiftTo(round % 2 ? "api" : "canary");
    },
    async "an unrelated intention changes"() {
      const other = await site.leaf("other");
      for (let round = 0; round < 10; round++) {
        await site.write(
          ...["api", "db"].map((name) => intentions(name, { web: "allow", other: round % 2 ? "deny" : "allow" })),
        );
        await eventually(
          "it applies",
          async () => (await firstBytes(dial(db.port, other))) === (round % 2 ? "" : "db"),
        );
      }
    },
    async "the root rotates"() {
      for (const PrivateKeyBits of [384, 256]) {
        const before = await serialOfDb();
        await site.ask("PUT", "connect/ca/configuration", { Provider: "consul", Config: { PrivateKeyBits } });
        await eventually("db has a new certificate", async () => (await serialOfDb()) !== before);
        await site.settled();
      }
    },
    async "the agent restarts"() {
      // As in Consul, checks start out critical. Only one with a TTL that has been renewed keeps its status.
      for (const name of ["api", "canary", "db"])
        await site.ask("PUT", `agent/check/pass/service:${name}-sidecar-proxy`);
      await site.agent.kill();
      await site.startAgain();
      await site.settled();
      await shiftTo("canary");
    },
    async "the leader dies"() {
      await (await group.leader()).signal("SIGKILL");
      await shiftTo("api");
    },
  };
  for (const [name, happen] of Object.entries(events))
    await t.test(name, async (each) => {
      assert.ok(!hasFailed, "an earlier failure has stopped the load");
      const before = count;
      await happen();
      const enough = count + AFTERWARDS;
      await eventually("the load goes on", () => count >= enough || failures.length > 0);
      each.diagnostic(`${count - before} requests and connections`);
      hasFailed = failures.length > 0;
      assert.deepEqual(failures, []);
    });
  isOver = true;
  await load;
  await site.assertNothingRejected();
});
