import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bsdInterface,
  linuxRoutes,
  linuxRoutes6,
  windowsRoutes,
} from "../../../../runtimes/node/host/default-route.ts";

test("default route: Linux's IPv4 table is parsed, skipping network and reject routes", () => {
  const table = `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0
eth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0
*\t00000000\t00000000\t0201\t0\t0\t50\t00000000\t0\t0\t0
tun0\t00000000\t00000000\t0001\t0\t0\t0\t00000080\t0\t0\t0
`;
  assert.deepEqual(linuxRoutes(table), [
    { via: "wlan0", metric: 600 },
    { via: "eth0", metric: 100 },
  ]);
  assert.deepEqual(linuxRoutes(""), []);
});

test("default route: Linux's IPv6 table is parsed, skipping the loopback reject route", () => {
  const none = "0".repeat(32);
  const gateway = "fe800000000000000000000000000001";
  const table = `${none} 00 ${none} 00 ${gateway} 00000400 00000003 00000000 00000003     eth0
fe800000000000000000000000000000 40 ${none} 00 ${none} 00000100 00000002 00000000 00000001     eth1
${none} 00 ${none} 00 ${none} ffffffff 00000001 00000000 00200200       lo
`;
  assert.deepEqual(linuxRoutes6(table), [{ via: "eth0", metric: 1024 }]);
});

test("default route: Windows output is parsed in any language, skipping persistent routes", () => {
  const printed = `IPv4-Routentabelle
===========================================================================
Aktive Routen:
     Netzwerkziel    Netzwerkmaske          Gateway    Schnittstelle Metrik
          0.0.0.0          0.0.0.0      192.168.1.1    192.168.1.20     35
          0.0.0.0          0.0.0.0   Auf Verbindung        10.8.0.2      5
===========================================================================
Ständige Routen:
  Netzwerkadresse          Netzmaske  Gatewayadresse  Metrik
          0.0.0.0          0.0.0.0      192.168.1.1       1
`.replaceAll("\n", "\r\n");
  assert.deepEqual(windowsRoutes(printed), [
    { via: "192.168.1.20", metric: 35 },
    { via: "10.8.0.2", metric: 5 },
  ]);
});

test("default route: macOS output is parsed", () => {
  const printed =
    "   route to: default\ndestination: default\n    gateway: 192.168.1.1\n  interface: en0\n      flags: <UP>\n";
  assert.equal(bsdInterface(printed), "en0");
  assert.equal(bsdInterface("route: writing to routing socket: not in table"), "");
});
