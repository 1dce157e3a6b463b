// While a client cannot have the newest route, the one that it uses goes on working.
import assert from "node:assert/strict";
import { test } from "node:test";
import { manage, ROOT, withServer } from "../../../agent/acl/fixture.ts";
import type { TestAgent } from "../../../support/agent.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeClient, type FakeOptions } from "./fake-client.ts";

const SIDECAR = { proxy: "web-sidecar-proxy", token: ROOT };
const GRPC = { services: ["api"], token: ROOT };

/** A client that has `api` with the instances 1 and 2. Sidecars and gRPC see the same, because they are native. */
async function scene(server: TestAgent, options: FakeOptions, protocol: string) {
  const write = (entry: object) => manage(server, "PUT", "config", entry);
  const speak = (name: string) => write({ Kind: "proxy-defaults", Name: "global", Config: { protocol: name } });
  const redirect = (Redirect: object) => write({ Kind: "service-resolver", Name: "api", Redirect });
  const register = (name: string, Port: number) => {
    const Service = { ID: `${Port}`, Service: name, Port, Connect: { Native: true } };
    return manage(server, "PUT", "catalog/register", { Node: "x", Address: "10.0.0.1", Service });
  };
  const remove = (port: number) => manage(server, "PUT", "catalog/deregister", { Node: "x", ServiceID: `${port}` });
  /** Waits until its listeners and routes lead to exactly these ports. */
  const reaches = async ({ has }: FakeClient, ports: string) => {
    await eventually(`it reaches ${ports}`, async () => {
      await server.advance(300);
      const ways = JSON.stringify([...has.listener.values(), ...has.route.values()]);
      const used = [...has.endpoints].filter(([name]) => has.cluster.has(name) && ways.includes(`"${name}"`));
      return [...JSON.stringify(used).matchAll(/"port_value":(\d+)/g)].map(([, port]) => port).join() === ports;
    });
    await server.advance(1000);
  };
  const state = async () => (await manage(server, "GET", "agent/xds/clients")).json().at(-1).State;
  await speak(protocol);
  const Proxy = { Upstreams: [{ DestinationName: "api", LocalBindPort: 90 }] };
  await manage(server, "PUT", "agent/service/register", {
    Name: "web",
    Port: 80,
    Connect: { SidecarService: { Proxy } },
  });
  for (const port of [1, 2]) await register("api", port);
  await register("v2", 9);
  const client = new FakeClient(server.agent, options);
  await reaches(client, "1,2");
  return { client, speak, redirect, register, remove, reaches, state };
}

for (const [who, options, before, after] of [
  ["a sidecar's route", SIDECAR, "http", "http"],
  ["a sidecar's TCP listener", SIDECAR, "tcp", "tcp"],
  ["a sidecar's listener that changes to TCP", SIDECAR, "http", "tcp"],
  ["a gRPC client's route", GRPC, "grpc", "grpc"],
] as const)
  test(`${who} follows its instances and outlasts a restart, while its successor cannot be read`, () =>
    withServer(async (server) => {
      const { client, speak, redirect, register, remove, reaches, state } = await scene(server, options, before);
      const blocked = server.agent.server.blocked;
      await redirect({ Service: "api", Datacenter: "dc2" });
      await server.advance(30_000);
      await speak(after);
      await server.advance(30_000);
      await remove(1);
      await reaches(client, "2");
      assert.equal(await state(), "pending");

      client.handler.closed();
      await server.advance(30_000);
      await register("api", 3);
      const restarted = new FakeClient(server.agent, options);
      await reaches(restarted, "2,3");
      await remove(2);
      await reaches(restarted, "3");
      assert.equal(await state(), "pending");

      await redirect({ Service: "v2" });
      await reaches(restarted, "9");
      assert.deepEqual([await state(), restarted.ports], ["accepted", [9]]);
      if (options === SIDECAR) assert.equal(server.agent.server.blocked, blocked, "the old instances are not followed");
    }));

for (const [who, options] of Object.entries({ "a sidecar": SIDECAR, "a gRPC client": GRPC })) {
  test(`${who} that rejects a route still gets the instances of its old one`, () =>
    withServer(async (server) => {
      const { client, redirect, remove, reaches, state } = await scene(server, options, "http");
      client.rejects = "route";
      await redirect({ Service: "v2" });
      await server.advance(30_000);
      assert.equal(await state(), "rejected");
      await remove(1);
      await reaches(client, "2");
    }));

  test(`${who} that starts while a read hangs gets the last route, and no cluster without endpoints`, () =>
    withServer(async (server) => {
      const { redirect, reaches } = await scene(server, options, "http");
      const lag = Promise.withResolvers<void>();
      server.agent.route.detour = {
        query: ({ args }, here) => (JSON.stringify(args).includes('"v2"') ? lag.promise.then(here) : here()),
        command: (_request, here) => here(),
      };
      await redirect({ Service: "v2" });
      await server.advance(30_000);
      const second = new FakeClient(server.agent, options);
      await reaches(second, "1,2");
      assert.doesNotMatch([...second.has.cluster.keys()].join(), /v2/);
      lag.resolve();
      await reaches(second, "9");
    }));
}
