// An agent with -client=0.0.0.0 in a network namespace of its own, asked by dig and curl at each of its addresses.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { Machine } from "../../features/init/machines.ts";
import { type RuntimeName, RUNTIMES } from "../../support/process.ts";
import { Network, whyNoNetwork } from "../../system/clusters/network.ts";

const NEEDS = { skip: whyNoNetwork() ?? false };
const run = promisify(execFile);
const ANSWER = "127.0.0.1\n";

async function host(t: TestContext, runtime: RuntimeName) {
  const network = Network.make(1);
  const machine = await Machine.create(t, "a", runtime);
  t.after(() => network.remove());
  const [{ address, enter }] = network.places as [Network["places"][0]];
  machine.wrapper = [...enter];
  const type = (line: string): Promise<string> =>
    run(enter[0]!, [...enter.slice(1), "sh", "-c", line]).then(
      ({ stdout }) => stdout,
      ({ stdout, stderr }) => `failed: ${stdout}${stderr}`,
    );
  const until = (line: string, wanted: string): Promise<void> =>
    machine.until(`"${line}" gives ${wanted}`, async () => (await type(line)).includes(wanted));
  const start = (dnsPort: number): Promise<void> => {
    machine.start(["-dev", "-client=0.0.0.0", `-dns-port=${dnsPort}`]);
    return until(`dig +short +tries=1 @127.0.0.1 -p${dnsPort} consul.service.consul`, ANSWER);
  };
  return { machine, address, enter, type, until, start };
}

for (const runtime of RUNTIMES)
  for (const port of [8600, 53])
    test(`${runtime}, port ${port}: each address answers for itself, in both families`, NEEDS, async (t) => {
      const { address, type, until, start } = await host(t, runtime);
      await type("ip addr add 192.0.2.1/32 dev lo; ip addr add 2001:db8::1/128 dev lo nodad");
      await start(port);
      const dig = (from: string, to: string, more = ""): string =>
        `dig +short +tries=1 +time=3 ${more} -b ${from} @${to} -p${port} consul.service.consul`;
      // Deno cannot share an unprivileged port safely, so it has no socket for unlisted addresses there.
      const unlisted = runtime === "deno" && port > 1023 ? [] : ["127.9.8.7"];
      for (const to of ["127.0.0.2", "127.0.1.1", "192.0.2.1", address, ...unlisted])
        assert.equal(await type(dig("127.0.0.1", to)), ANSWER, to);
      for (const more of ["", "+tcp"])
        for (const to of ["::1", "2001:db8::1"]) assert.equal(await type(dig("::1", to, more)), ANSWER, to + more);
      await type("ip addr add 192.0.2.2/32 dev lo");
      await until(dig("127.0.0.1", "192.0.2.2"), ANSWER);

      for (const to of ["[::1]", "[2001:db8::1]", "127.0.0.2"])
        assert.equal(await type(`curl -sS -X PUT 'http://${to}:8500/v1/kv/a'`), "true", to);
      // Another user must not be able to take the port over.
      const steal = `require("dgram").createSocket({ type: "udp4", reuseAddr: true }).bind(${port}, "127.0.0.1", process.exit)`;
      assert.match(await type(`${process.execPath} -e 'process.setuid(65534); ${steal}'`), /EADDRINUSE|EACCES/);
    });

for (const runtime of RUNTIMES)
  test(`${runtime}: an agent that cannot have the IPv6 side of its ports serves IPv4`, NEEDS, async (t) => {
    const { enter, type, start } = await host(t, runtime);
    await type("echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6");
    const hold = `for (const port of [8500, 8600]) require("net").createServer().listen({ host: "::", port, ipv6Only: true }, console.log)`;
    const other = spawn(enter[0]!, [...enter.slice(1), process.execPath, "-e", hold]);
    t.after(() => other.kill());
    await once(other.stdout, "data");
    await start(8600);
    assert.equal(await type("dig +short +tcp @127.0.0.1 -p8600 consul.service.consul"), ANSWER);
    assert.equal(await type("curl -sS -X PUT http://127.0.0.1:8500/v1/kv/a"), "true");
  });

for (const runtime of RUNTIMES)
  test(`${runtime}: other agents reach an advertised IPv6 address with the default bind_addr`, NEEDS, async (t) => {
    const { machine, enter, type, until } = await host(t, runtime);
    await type("ip addr add 2001:db8::1/128 dev lo nodad; ip addr add 2001:db8::2/128 dev lo nodad");
    machine.start(["-server", "-bootstrap", "-node=a", `-data-dir=${machine.dataDir}`, "-advertise=2001:db8::1"]);
    const client = await Machine.create(t, "b");
    Object.assign(client, { wrapper: [...enter], host: "2001:db8::2" });
    client.start([...client.flags, "-retry-join=[2001:db8::1]:8301", "-retry-interval=1s"]);
    await until(`curl -sS -X PUT http://127.0.0.1:${client.ports.http}/v1/kv/a`, "true");
  });
