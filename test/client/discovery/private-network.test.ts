// The client's `network`: what it carries, what it never calls, and which of its errors let a POST go on.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { consul, proxy } from "../../../runtimes/hono/index.ts";
import { reachOf } from "../../../src/client/discovery/private-network.ts";
import { createClient } from "../../../src/client/index.ts";
import { CLIENTS, type Place, recorded } from "./recorded.ts";

const POST = { method: "POST", body: "order" };
const vpcError = (code: string): Error => new Error(`ProxyError: ${code}`);
const redirect = (location: string, status = 302): Response => new Response(null, { status, headers: { location } });

test("an address is judged in every spelling, and a name is never private", () => {
  const hosts = {
    private: `10.0.0.0 10.255.255.255 172.16.0.0 172.31.255.255 192.168.0.1 100.64.0.0 100.127.255.255 10.1 10.0.0.1.
      167772161 0xa000001 012.0.0.1 [fc00::1] [FD12:3456::1] [::ffff:10.0.0.1] [::ffff:c0a8:1]`,
    public: `9.255.255.255 11.0.0.0 172.15.255.255 172.32.0.0 192.169.0.1 100.63.255.255 100.128.0.0 169.253.0.1 010.0.0.1
      110.0.0.1 [2001:db8::1] [fc::1] [fd0::1] [fe00::1] [::ffff:203.0.113.1] [64:ff9b::7f00:1] api.example.com api
      db.internal metadata.google.internal web.service.consul 10.0.0.1.example.com 10.0.0.1.. notlocalhost`,
    forbidden: `127.0.0.1 127.255.0.9 127.1 2130706433 0x7f000001 0x7f.1 0177.0.0.1 127.0.0.1. %31%32%37.0.0.1 ①②⑦.0.0.1
      127。0。0。1 0 0.0.0.0 0.1.2.3 169.254.169.254 2852039166 169.254.43518 [::] [::1] [0:0:0:0:0:0:0:1] [fe80::1]
      [febf::1] [fe80::1%25eth0] [::ffff:127.0.0.1] [::ffff:7f00:1] [::127.0.0.1] [::ffff:0.0.0.0] [::ffff:a9fe:a9fe]
      localhost LOCALHOST localhost. app.localhost 100.100.100.200 [::ffff:100.100.100.200] [fd00:ec2::254]
      [fd20:ce::254] 10.0.0.1@127.0.0.1 127.0.0.1@10.0.0.1 127.0.0.1#@10.0.0.1 127.0.0.1\\@10.0.0.1 10.0.0.256 [fd00::1`,
  };
  for (const [reach, list] of Object.entries(hosts))
    for (const host of list.split(/\s+/)) assert.equal(reachOf(`http://${host}:8080/`), reach, host);
  assert.equal(reachOf("ftp://10.0.0.1/"), "forbidden");
});

test("a network that is neither a function nor a binding is refused at once", () => {
  for (const network of ["MACHINES", {}, null])
    assert.throws(() => createClient({ network: network as never }), /network must be a fetch function or a binding/);
});

test("without a network, every address goes to fetch", async () => {
  await using it = await recorded(createClient);
  await using client = createClient({ fetch: it.agent.fetch });
  for (const host of ["10.0.0.1", "127.0.0.1"]) {
    await client.discover((await it.service(host)).name, it.options).fetch("/");
    assert.deepEqual(it.taken(), [`fetch http://${host}:8080/`]);
  }
});

for (const [kind, create] of CLIENTS) {
  test(`${kind} client: the network carries private addresses, and fetch the others`, async () => {
    await using it = await recorded(create);
    const rows: [Place, string][] = [
      ["10.0.0.1", "network http://10.0.0.1:8080/a?b"],
      ["", "network http://10.9.9.9:8080/a?b"],
      ["fd00::1", "network http://[fd00::1]:8080/a?b"],
      ["0xa000001", "network http://10.0.0.1:8080/a?b"],
      ["https://192.168.0.1:8443/v2", "network https://192.168.0.1:8443/v2/a?b"],
      [{ Address: "10.0.0.1", Meta: { base_path: "@127.0.0.1" } }, "network http://10.0.0.1:8080/@127.0.0.1/a?b"],
      ["203.0.113.1", "fetch http://203.0.113.1:8080/a?b"],
      ["db.internal", "fetch http://db.internal:8080/a?b"],
    ];
    for (const [place, call] of rows) {
      await (await it.service(place)).fetch("/a?b");
      assert.deepEqual(it.taken(), [call]);
    }
    const { name } = await it.service("10.0.0.2");
    await using other = create({ fetch: it.agent.fetch, network: async (url) => new Response(url) });
    assert.equal(await (await other.discover(name, it.options).fetch("/")).text(), "http://10.0.0.2:8080/");
  });

  test(`${kind} client: no path leads to another host`, async () => {
    await using it = await recorded(create);
    const api = await it.service({ Address: "10.0.0.1", Port: 0 });
    const paths = ["@127.0.0.1/", "//127.0.0.1/", "\\\\127.0.0.1", ".example.com", ":81/", "\t@x", "http://[::1]/"];
    for (const path of paths) await api.fetch(path);
    assert.deepEqual(
      it.calls.map(({ via, url }) => `${via} ${new URL(url).host}`),
      paths.map(() => "network 10.0.0.1"),
    );
  });

  test(`${kind} client: instances at forbidden addresses are left out, and cost no call its attempt`, async () => {
    await using it = await recorded(create);
    const forbidden: Place[] = [
      "127.0.0.1",
      "2130706433",
      "::ffff:169.254.169.254",
      "localhost.",
      "10.0.0.1@127.1",
      "http://0x7f.1/v2",
      { Address: "10.0.0.1", Meta: { scheme: "http://169.254.169.254/#" } },
      { Address: "10.0.0.1", Meta: { scheme: "file" } },
      // Its URL has no host, so the path would become one.
      { Address: "/", Port: 0 },
    ];
    const api = await it.service(...forbidden, "10.0.0.2");
    for (let count = 0; count < 20; count++) await api.fetch("/", { ...POST, retries: 0 });
    assert.deepEqual(new Set(it.taken()), new Set(["network http://10.0.0.2:8080/"]));
    assert.equal((await api.ready()).value.length, 1);
    assert.equal(it.warnings.length, forbidden.length);
    assert.match(it.warnings[0]!, /"machine\/api-1-0" of api-1 is left out: `network` calls no loopback/);

    const none = await it.service(...forbidden);
    await assert.rejects(none.fetch("/10.0.0.1/"), { name: "NoInstanceError", reason: "forbidden-address" });
    assert.deepEqual(it.taken(), []);
  });

  test(`${kind} client: the network follows a redirect only within the instance's origin`, async () => {
    await using it = await recorded(create);
    const api = await it.service("10.0.0.1");
    const first = "network http://10.0.0.1:8080/old";
    const others = ["http://169.254.169.254/", "//10.0.0.2:8080/", "http://10.0.0.1:8500/", "https://example.com/"];
    for (const location of [...others, "/\\127.0.0.1/", "http://10.0.0.1:8080@127.0.0.1/"])
      for (const init of [{}, POST]) {
        it.answer = () => redirect(location, 307);
        assert.equal((await api.fetch("/old", init)).headers.get("location"), location);
        assert.equal(it.calls[0]!.init.redirect, "manual");
        assert.deepEqual(it.taken(), [first]);
      }

    it.answer = ({ url }) => (url.endsWith("/old") ? redirect("/new") : redirect("http://127.0.0.1/"));
    assert.equal((await api.fetch("/old")).headers.get("location"), "http://127.0.0.1/");
    assert.deepEqual(it.taken(), [first, "network http://10.0.0.1:8080/new"]);
    assert.equal((await api.fetch("/old", { redirect: "manual" })).headers.get("location"), "/new");
  });

  test(`${kind} client: a POST goes on only after a thrown code that comes before the request`, async () => {
    await using it = await recorded(create);
    /** Calls a new service whose first answer is this one. Returns the bodies that were sent. */
    const sent = async (first: () => Response, init: RequestInit, hosts = ["10.0.0.1", "10.0.0.2"]) => {
      it.calls.length = 0;
      it.answer = () => (it.calls.length === 1 ? first() : new Response("ok"));
      await (await it.service(...hosts)).fetch("/", init).catch(() => {});
      assert.equal(new Set(it.calls.map(({ url }) => url)).size, it.calls.length);
      return it.calls.map(({ body }) => body);
    };
    const throwing = (error: Error) => (): never => {
      throw error;
    };
    const before = `connection_refused connection_timeout destination_ip_prohibited destination_ip_unroutable dns_error
      dns_timeout tls_certificate_error`;
    for (const code of before.split(/\s+/))
      assert.deepEqual(await sent(throwing(vpcError(code)), POST), ["order", "order"], code);
    const unknown = `connection_terminated connection_read_timeout connection_write_timeout http_response_incomplete
      destination_unavailable destination_not_found tls_protocol_error proxy_internal_error connection_refused_late`;
    for (const code of [...unknown.split(/\s+/), "connection_terminated (then: connection refused)"]) {
      assert.deepEqual(await sent(throwing(vpcError(code)), POST), ["order"], code);
      assert.deepEqual(await sent(throwing(vpcError(code)), {}), ["", ""], code);
    }
    const refused = vpcError("connection_refused");
    assert.deepEqual(await sent(() => new Response(refused.message, { status: 502 }), POST), ["order"]);
    // A service binding may pass on the error of a call that its Worker made while it worked on the POST.
    assert.deepEqual(await sent(throwing(refused), POST, ["a.example", "b.example"]), ["order"]);
    const ofNode = new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } });
    assert.deepEqual(await sent(throwing(ofNode), POST), ["order", "order"]);
  });

  test(`${kind} client: a refusal after a redirect does not send the POST again`, async () => {
    await using it = await recorded(create);
    it.answer = ({ body }) => (body ? redirect("/done", 303) : Promise.reject(vpcError("connection_refused")));
    await assert.rejects((await it.service("10.0.0.1", "10.0.0.2")).fetch("/", POST), /connection_refused/);
    assert.deepEqual(
      it.calls.map(({ init }) => init.method),
      ["POST", "GET"],
    );
  });

  test(`${kind} client: after an instance has broken a connection, POSTs avoid it`, async () => {
    await using it = await recorded(create);
    const api = await it.service("10.0.0.1", "10.0.0.2");
    it.answer = ({ url }) =>
      url === it.calls[0]!.url ? Promise.reject(vpcError("connection_terminated")) : new Response("ok");
    await assert.rejects(api.fetch("/", POST), /connection_terminated/);
    for (let count = 0; count < 20; count++) assert.ok((await api.fetch("/", POST)).ok);
  });

  test(`${kind} client: Hono's proxy hides a private address in a redirect, also if the reply has no URL`, async () => {
    await using it = await recorded(create);
    const { name } = await it.service("10.0.0.1");
    const handler = proxy(name, { prefix: "/p", discover: { background: false } });
    it.answer = () => redirect("http://10.0.0.1:8080/y", 302);
    const { headers } = await new Hono().use(consul(it.client)).all("*", handler).request("/p/x");
    assert.equal(headers.get("Location"), "/p/y");
  });

  test(`${kind} client: Hono's proxy uses the network, also for a streamed upload`, async () => {
    await using it = await recorded(create);
    const { name } = await it.service("127.0.0.1", "10.0.0.1", "10.0.0.2");
    const app = new Hono().use(consul(it.client)).all("*", proxy(name, { discover: { background: false } }));
    it.answer = ({ body }) =>
      it.calls.length === 1 ? Promise.reject(vpcError("connection_refused")) : new Response(`${body.length}`);
    assert.equal(await (await app.request("/a", POST)).text(), "5");
    assert.deepEqual(it.taken().sort(), ["network http://10.0.0.1:8080/a", "network http://10.0.0.2:8080/a"]);

    it.answer = ({ via, body }) => new Response(`${via} ${body.length}`);
    assert.equal(await (await app.request("/a", { ...POST, body: "x".repeat(100_000) })).text(), "network 100000");
  });
}
