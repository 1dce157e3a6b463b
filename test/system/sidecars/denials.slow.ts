// Settings that deny do so with real sidecars: the default policy, a new deny, a list of suites, a header's value.
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { after, before, describe, test } from "node:test";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import {
  call,
  dial,
  exchange,
  firstBytes,
  freePort,
  httpApp,
  intentions,
  rawRequest,
  type Sidecar,
  Site,
  speaks,
  statusIn,
  tcpApp,
} from "./mesh.ts";

const skip = envoyUnavailable();
const MODIFIED = "listener_manager.listener_modified";
const DRAIN_FLAGS = ["--drain-time-s", "1"];
const ends = (socket: Socket): Promise<unknown> => eventually("the connection ends", () => socket.destroyed);

test("a client agent's sidecars obey its own default, with ACLs off", { skip }, async (t) => {
  const server = await Site.start();
  t.after(() => server.stop());
  const args = [`-retry-join=127.0.0.1:${server.agent.ports["serf-lan"]}`];
  const denials = [{ default_intention_policy: "deny" }, { acl: { default_policy: "deny" } }];
  const check = async (denial: object, at: number): Promise<void> => {
    const site = await Site.start({
      role: "client",
      node: `c${at}`,
      args,
      config: { connect: { enabled: true }, ...denial },
    });
    t.after(() => site.stop());
    const db = await site.sidecar({ Name: `db${at}`, Port: await site.serve(tcpApp("db")) });
    await site.write(intentions(`db${at}`, { web: "allow" }));
    await eventually("web gets in", async () => (await firstBytes(dial(db.port, await site.leaf("web")))) === "db");
    assert.equal(await firstBytes(dial(db.port, await site.leaf("other")), "ping"), "", JSON.stringify(denial));
    assert.equal(/acl.default_policy does not protect the API/.test(site.agent.log()), "acl" in denial);
  };
  await Promise.all(denials.map(check));
});

test(
  "a new deny ends open connections, also across a restart of the agent, and nothing else does",
  { skip },
  async (t) => {
    const config = { connect: { enabled: true }, default_intention_policy: "deny" };
    const site = await Site.start({ role: "client", args: ["-server", "-bootstrap-expect=1"], config });
    t.after(() => site.stop());
    site.envoyFlags = DRAIN_FLAGS;
    const db = await site.sidecar({ Name: "db", Port: await site.serve(tcpApp("db")) });
    const open = async (name: string): Promise<Socket> => {
      const leaf = await site.leaf(name);
      return eventually(`${name} gets in`, async () => {
        const socket = dial(db.port, leaf);
        return (await exchange(socket)) === "db" && socket;
      }) as Promise<Socket>;
    };
    const restart = async (): Promise<void> => {
      await site.agent.kill();
      await site.startAgain();
      await site.settled();
    };
    await site.write(intentions("db", { web: "allow", old: "allow" }));
    const old = await open("old");
    await site.write(intentions("db", { web: "allow", old: "deny" }));
    await ends(old);

    const web = await open("web");
    await site.write(
      intentions("elsewhere", { web: "deny" }),
      intentions("db", { web: "allow", stranger: "deny", new: "allow" }),
    );
    const fresh = await open("new");
    await site.settled();
    await restart();
    assert.equal(await db.stat(MODIFIED), 1);
    assert.deepEqual([await exchange(web, "a"), await exchange(fresh, "b")], ["a", "b"]);

    // The sidecar is frozen, so it learns of this deny only from a new agent that never knew the allow.
    await site.agent.kill();
    await db.until("control_plane.connected_state", (state) => state === 0);
    process.kill(-db.pid, "SIGSTOP");
    await site.startAgain();
    await site.write(intentions("db", { web: "allow" }));
    process.kill(-db.pid, "SIGCONT");
    await ends(fresh);
    (await open("web")).destroy();
    await site.assertNothingRejected();
  },
);

describe("an HTTP service that calls itself", { skip }, () => {
  let site: Site, api: Sidecar, toApi: number;
  const statusWith = async (...values: string[]): Promise<number> => {
    const socket = dial(api.port, await site.leaf("web"));
    socket.write(
      rawRequest(
        "/",
        "GET",
        values.map((value) => ["X-Role", value]),
      ),
      "latin1",
    );
    return statusIn(await firstBytes(socket));
  };

  before(async () => {
    [site, toApi] = [await Site.start({ config: { default_intention_policy: "deny" } }), await freePort()];
    site.envoyFlags = DRAIN_FLAGS;
    await site.write(speaks("api", "http"), intentions("api", { "*": "allow" }));
    const Upstreams = [{ DestinationName: "api", LocalBindPort: toApi }];
    api = await site.sidecar({ Name: "api", Port: await site.serve(httpApp("api")) }, { Upstreams });
  });
  after(() => site.stop());

  test("sidecars use the listed suite, whichever direction lists it", async () => {
    const suites = {
      Incoming: ["AES_256_GCM_SHA384", "AES256-GCM-SHA384"],
      Outgoing: ["CHACHA20_POLY1305_SHA256", "CHACHA20-POLY1305"],
    };
    for (const [direction, [listed, used]] of Object.entries(suites)) {
      await site.write({ Kind: "mesh", TLS: { [direction]: { CipherSuites: [`TLS_ECDHE_ECDSA_WITH_${listed}`] } } });
      await eventually(`${used} is used`, async () => {
        const isAnswered = (await call(toApi)).status === 200;
        return isAnswered && (await api.stats(`^cluster.*ssl.ciphers.ECDHE-ECDSA-${used}`)).size > 0;
      });
      if (direction === "Incoming")
        assert.equal(
          await firstBytes(dial(api.port, await site.leaf("web"), { minVersion: "TLSv1.3" }), rawRequest("/")),
          "",
        );
    }
  });

  test("a value that keeps a request out is found in any spelling of a list", async () => {
    const lists = ["admin", "admin , a", "a ,\tadmin", "a,  admin  ,b", ",admin,", "a,,admin", "\xff\xfe, admin"];
    const conditions = [
      { Exact: "admin" },
      { Exact: "ADMIN", IgnoreCase: true },
      { Prefix: "adm" },
      { Suffix: "min" },
      { Contains: "dmi" },
      { Regex: "^root$|^(?i)ad.in$" },
    ];
    const everything = { Action: "allow", HTTP: { PathPrefix: "/" } };
    for (const condition of conditions)
      for (const Invert of [false, true]) {
        await site.write(intentions("api", { web: "deny" }));
        await eventually("web is denied", async () => (await statusWith("guest")) === 403);
        const rule = {
          Action: Invert ? "allow" : "deny",
          HTTP: { Header: [{ Name: "x-role", ...condition, Invert }] },
        };
        await site.write(intentions("api", { web: Invert ? [rule] : [rule, everything] }));
        await eventually("others pass", async () => (await statusWith("guest , a")) === 200);
        for (const values of [...lists.map((list) => [list]), ["a", "admin"], ["admin", "a"]])
          assert.equal(await statusWith(...values), 403, JSON.stringify([rule, values]));
        assert.equal(await statusWith(), Invert ? 403 : 200);
        if (!("Contains" in condition)) assert.equal(await statusWith("sysadmins, a"), 200);
      }
  });

  test("a new deny ends a WebSocket", async () => {
    await site.write(intentions("api", { web: "allow" }));
    await eventually("web passes", async () => (await statusWith("admin")) === 200);
    const socket = dial(api.port, await site.leaf("web"));
    const upgrade = rawRequest("/", "GET", [
      ["connection", "upgrade"],
      ["upgrade", "websocket"],
    ]);
    assert.equal(statusIn(await exchange(socket, upgrade)), 101);
    await site.write(intentions("api", { web: "deny" }));
    await ends(socket);
    await site.assertNothingRejected();
  });
});
