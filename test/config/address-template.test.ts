import assert from "node:assert/strict";
import { test } from "node:test";
import { AddressTemplateError, expandTemplate } from "../../src/config/address-template/address-template.ts";
import { type InterfaceAddress, privateIpv4, publicIpv6 } from "../../src/config/address-template/network-interface.ts";
import { interfaces } from "./interfaces.ts";

const more: readonly InterfaceAddress[] = [
  ...interfaces,
  { name: "eth2", address: "172.16.3.4", prefixBits: 12, loopback: false },
];

/** The default route uses eth0. eth2 has the larger network, like Docker's bridge. */
const routed = more.map((each) => ({ ...each, defaultRoute: each.name === "eth0" }));

const expansions: readonly [string, string][] = [
  ["1.2.3.4", "1.2.3.4"],
  ["", ""],
  ["{{ GetPrivateIP }}", "10.0.0.1"],
  ["{{GetPrivateIP}}", "10.0.0.1"],
  ["{{ GetPrivateIPs }}", "172.16.3.4 10.0.0.1"],
  ["{{ GetPublicIP }}", "8.8.8.8"],
  ["{{ GetPublicIPs }}", "8.8.8.8 2606:4700::1"],
  ['{{ GetInterfaceIP "eth0" }}', "10.0.0.1"],
  ['{{ GetInterfaceIP "eth[12]" }}', "172.16.3.4"],
  ['{{ GetInterfaceIP "none" }}', ""],
  ['{{ GetInterfaceIPs "eth0" }}', "10.0.0.1 fe80::1"],
  ['{{ GetPrivateInterfaces | attr "name" }}', "eth0"],
  ['{{ GetPublicInterfaces | join "address" "," }}', "8.8.8.8,2606:4700::1"],
  ['{{ GetAllInterfaces | include "network" "10.0.0.0/8" | attr "address" }}', "10.0.0.1"],
  ['{{ GetAllInterfaces | include "network" "10.0.0.0/8|8.0.0.0/8" | join "address" " " }}', "10.0.0.1 8.8.8.8"],
  [
    '{{ GetAllInterfaces | include "name" "^eth" | include "type" "ipv6" | join "address" " " }}',
    "fe80::1 2606:4700::1",
  ],
  [
    '{{ GetAllInterfaces | exclude "name" "lo|eth0" | exclude "type" "ipv6" | join "address" " " }}',
    "8.8.8.8 172.16.3.4",
  ],
  ['{{ GetAllInterfaces | include "flags" "loopback" | join "address" " " }}', "127.0.0.1 ::1"],
  ['{{ GetAllInterfaces | include "flag" "forwardable|up" | limit 2 | join "name" " " }}', "lo lo"],
  ['{{ GetAllInterfaces | include "flags" "link-local unicast" | attr "address" }}', "fe80::1"],
  ['{{ GetAllInterfaces | include "rfc" "1918" | sort "address" | join "address" " " }}', "10.0.0.1 172.16.3.4"],
  ['{{ GetAllInterfaces | include "rfc" "1918" | sort "-address" | join "address" " " }}', "172.16.3.4 10.0.0.1"],
  ['{{ GetAllInterfaces | include "size" "24" | attr "string" }}', "10.0.0.1/24"],
  ['{{ GetAllInterfaces | include "address" "^10[.]" | attr "network" }}', "10.0.0.0"],
  ['{{ GetAllInterfaces | sort "-name,+type" | offset 1 | limit 2 | join "name" " " }}', "lo eth2"],
  ['{{ GetAllInterfaces | unique "name" | join "name" " " }}', "lo eth0 eth1 eth2"],
  ['{{ GetAllInterfaces | sort "private" | limit 1 | attr "type" }}', "IPv4"],
  ['{{ . | limit 1 | attr "name" }}', "lo"],
  ["{{ GetPrivateInterfaces | join `address` ` ` }}", "10.0.0.1 172.16.3.4"],
  ['{{ printf "1.2.3.4" }}', "1.2.3.4"],
  ['{{ printf "%s:%d 100%%" (GetPublicIP) 80 }}', "8.8.8.8:80 100%"],
  ["a {{ GetPublicIP }} b {{ GetPrivateIP }} c", "a 8.8.8.8 b 10.0.0.1 c"],
  ["a {{- GetPublicIP -}} b", "a8.8.8.8b"],
  ['{{ printf "}}" }}', "}}"],
  // The default route.
  ['{{ GetDefaultInterfaces | attr "address" }}', "10.0.0.1"],
  ['{{ GetDefaultInterfaces | join "address" " " }}', "10.0.0.1 fe80::1"],
  ['{{ GetAllInterfaces | sort "default" | attr "address" }}', "10.0.0.1"],
  ['{{ GetAllInterfaces | exclude "name" "eth0" | sort "-default,-name" | attr "name" }}', "lo"],
  // Filters.
  ['{{ GetAllInterfaces | include "network" "172.16.0.0/12|10.0.0.0/8" | attr "address" }}', "172.16.3.4"],
  [
    '{{ GetAllInterfaces | exclude "network" "172.16.0.0/12|10.0.0.0/8" | include "type" "IPv4" | join "address" " " }}',
    "127.0.0.1 8.8.8.8",
  ],
  ['{{ GetAllInterfaces | include "network" "10.0.0.1" | attr "name" }}', "eth0"],
  ['{{ GetAllInterfaces | include "name" "(?i)^ETH1$" | attr "address" }}', "8.8.8.8"],
  ['{{ GetAllInterfaces | include "flags" "up|loopback" | join "address" " " }}', "127.0.0.1 ::1"],
  ['{{ GetAllInterfaces | include "flags" "up|broadcast" | unique "name" | join "name" " " }}', "eth0 eth1 eth2"],
  ['{{ GetAllInterfaces | include "flags" "point-to-point" | attr "name" }}', ""],
  ['{{ GetAllInterfaces | include "type" "unix" | attr "name" }}', ""],
  ['{{ GetAllInterfaces | offset -2 | join "name" " " }}', "eth1 eth2"],
  // Attributes.
  ...Object.entries({
    address: "10.0.0.1",
    binary: "00001010000000000000000000000001",
    broadcast: "10.0.0.255",
    first_usable: "10.0.0.1",
    hex: "0a000001",
    last_usable: "10.0.0.254",
    mask_bits: "24",
    netmask: "255.255.255.0",
    network: "10.0.0.0",
    octets: "10 0 0 1",
    size: "256",
    uint32: "167772161",
  }).map(([name, wanted]): [string, string] => [`{{ GetDefaultInterfaces | attr "${name}" }}`, wanted]),
  ['{{ GetAllInterfaces | include "type" "IPv6" | include "name" "eth0" | attr "size" }}', "18446744073709551616"],
  ['{{ GetAllInterfaces | include "address" "^::1$" | attr "string" }}', "::1"],
  // Arithmetic: offsets from the address or within its network. Negative network offsets count from the end.
  ['{{ GetDefaultInterfaces | math "address" "+256" | attr "address" }}', "10.0.1.1"],
  ['{{ GetDefaultInterfaces | math "address" "-2" | attr "address" }}', "9.255.255.255"],
  ['{{ GetDefaultInterfaces | math "network" "+4" | join "address" " " }}', "10.0.0.4 fe80::4"],
  ['{{ GetDefaultInterfaces | math "network" "-1" | join "address" " " }}', "10.0.0.255 fe80::ffff:ffff:ffff:ffff"],
  ['{{ GetDefaultInterfaces | math "network" "+258" | attr "address" }}', "10.0.0.2"],
  ['{{ GetDefaultInterfaces | math "mask" "8" | attr "string" }}', "10.0.0.0/8"],
  ['{{ GetDefaultInterfaces | math "mask" "28" | attr "string" }}', "10.0.0.0/24"],
  // Go's templates.
  ['{{ with GetInterfaceIP "wg0" }}{{ . }}{{ else }}{{ GetPrivateIP }}{{ end }}', "10.0.0.1"],
  [
    '{{ with $a := GetAllInterfaces | include "name" "eth0" }}{{ range $a }}{{ attr "address" . }} {{ end }}{{ end }}',
    "10.0.0.1 fe80::1 ",
  ],
  ["{{ if GetPublicIP }}{{ GetPublicIP }}{{ else }}{{ GetPrivateIP }}{{ end }}", "8.8.8.8"],
  ['{{ if eq (GetInterfaceIP "none") "" }}a{{ else if true }}b{{ end }}', "a"],
  ["{{ if not true }}a{{ else if true }}b{{ else }}c{{ end }}", "b"],
  [
    '{{ range . | include "type" "IPv4" }}{{ .Name }}={{ .SockAddr.NetIP }} {{ end }}',
    "lo=127.0.0.1 eth0=10.0.0.1 eth1=8.8.8.8 eth2=172.16.3.4 ",
  ],
  [
    "{{ range $i, $e := GetDefaultInterfaces }}{{ if $i }},{{ end }}{{ $e.SockAddr }}{{ end }}",
    "10.0.0.1/24,fe80::1/64",
  ],
  ['{{ range GetAllInterfaces }}{{ if eq .Name "eth1" }}{{ .Attr "address" }}{{ break }}{{ end }}{{ end }}', "8.8.8.8"],
  ['{{ range GetAllInterfaces | include "name" "none" }}x{{ else }}none{{ end }}', "none"],
  ['{{ $ip := GetPrivateIP }}{{ if and $ip (ne $ip "10.0.0.2") }}{{ $ip = "10.9.9.9" }}{{ end }}{{ $ip }}', "10.9.9.9"],
  ['{{ or (GetInterfaceIP "none") (GetInterfaceIP "eth1") }}', "8.8.8.8"],
  ['{{ index (GetAllInterfaces | sort "-address") 0 | attr "address" }}', "fe80::1"],
  ['{{ GetAllInterfaces | include "name" "eth0" | len }}{{ slice GetPrivateIP 0 2 }}', "210"],
  ["a {{- /* why */ -}} b", "ab"],
  ["{{ range 3 }}{{ . }}{{ end }}", "012"],
];

for (const [text, wanted] of expansions) {
  test(`the address template ${text} expands as expected`, () => assert.equal(expandTemplate(text, routed), wanted));
}

const faults: readonly [string, RegExp][] = [
  ["{{ GetNothing }}", /the template function "GetNothing" is not supported/],
  ['{{ GetAllInterfaces | math "address" "1" }}', /expects a number with its sign, \+ or -, not "1"/],
  ['{{ GetAllInterfaces | math "colour" "+1" }}', /unsupported math operation "colour"/],
  ['{{ GetAllInterfaces | math "mask" "33" }}', /at most 32 bits/],
  ["{{ range . }}x", /\{\{ range \}\} in a template has no \{\{ end \}\}/],
  ["{{ if true }}x{{ else }}y", /has no \{\{ end \}\}/],
  ["x{{ end }}", /unexpected \{\{ end \}\}/],
  ["{{ break }}", /outside \{\{ range \}\}/],
  ["{{ range GetPrivateIPs }}x{{ end }}", /"GetPrivateIPs", which is not a list/],
  ["{{ $x }}", /undefined variable \$x/],
  ["{{ range . }}{{ . }}{{ end }}", /is an interface; end it with attr/],
  ["{{ range . }}{{ .MTU }}{{ end }}", /can't evaluate the field MTU/],
  ["{{ if lt GetPublicIP 1 }}x{{ end }}", /wrong arguments for the function lt/],
  [`${"{{ if true }}".repeat(100)}${"{{ end }}".repeat(100)}`, /nested deeper than 64/],
  [`{{ ${"(".repeat(10_000)}`, /nested deeper than 64/],
  ["{{ GetAllInterfaces | offset 50 }}", /offset 50 is past the end/],
  ["{{ GetAllInterfaces }}", /is a list of interfaces; end it with attr or join/],
  ["{{ GetPrivateIP", /a template action is not closed by }}/],
  ["{{ }}", /a template action is empty/],
  ["{{ GetPrivateIP | }}", /only a function can follow \||empty command/],
  ['{{ GetPrivateIP "x" }}', /wrong arguments for the function GetPrivateIP/],
  ["{{ GetInterfaceIP }}", /wrong arguments for the function GetInterfaceIP/],
  ['{{ GetAllInterfaces | include "colour" "red" | attr "name" }}', /invalid selector "colour"/],
  ['{{ GetAllInterfaces | include "network" "x" | attr "name" }}', /"x" is not a network/],
  ['{{ GetAllInterfaces | include "name" "(" | attr "name" }}', /"\(" is not a regular expression/],
  ['{{ GetAllInterfaces | include "rfc" "1" | attr "name" }}', /unsupported RFC "1"/],
  ['{{ GetAllInterfaces | include "type" "ipx" | attr "name" }}', /unsupported type "ipx"/],
  ['{{ GetAllInterfaces | include "flags" "odd" | attr "name" }}', /the interface flag "odd" is not supported/],
  ['{{ GetAllInterfaces | sort "colour" | attr "name" }}', /unknown sort type: "colour"/],
  ['{{ GetAllInterfaces | attr "colour" }}', /unsupported attribute name "colour"/],
  ["{{ GetDefaultInterfaces }}", /needs the routing table/],
  ["{{ 'x' }}", /cannot read the template action/],
  ["{{ (GetPublicIP }}", /a \( in a template is not closed/],
  ["{{ GetPublicIP ) }}", /unexpected \)/],
];

for (const [text, message] of faults) {
  test(`the address template ${text} is refused`, () => {
    assert.throws(
      () => expandTemplate(text, more),
      (error) => error instanceof AddressTemplateError && message.test(error.message),
    );
  });
}

test("address templates that depend on the default route fail when the route is unknown", () => {
  const undecided = /no default route is known that decides between eth2 \(172\.16\.3\.4\) and eth0 \(10\.0\.0\.1\)/;
  for (const machine of [more, more.map((each) => ({ ...each, defaultRoute: false }))]) {
    for (const text of [
      "{{ GetPrivateIP }}",
      '{{ GetPrivateInterfaces | attr "address" }}',
      '{{ GetPrivateInterfaces | limit 1 | join "address" " " }}',
      '{{ GetPrivateInterfaces | offset 1 | join "address" " " }}',
    ])
      assert.throws(() => expandTemplate(text, machine), undecided, text);
    assert.throws(() => expandTemplate("{{ GetDefaultInterfaces }}", machine), AddressTemplateError);
    for (const [text, wanted] of [
      ["{{ GetPrivateIPs }}", "172.16.3.4 10.0.0.1"],
      ["{{ GetPublicIP }}", "8.8.8.8"],
      ['{{ GetPrivateInterfaces | join "address" " " }}', "172.16.3.4 10.0.0.1"],
      ['{{ GetPrivateInterfaces | include "network" "10.0.0.0/8" | attr "address" }}', "10.0.0.1"],
      ['{{ GetPrivateInterfaces | sort "address" | attr "address" }}', "10.0.0.1"],
      ['{{ GetAllInterfaces | include "name" "lo|eth0" | sort "default" | attr "address" }}', "10.0.0.1"],
    ] as const)
      assert.equal(expandTemplate(text, machine), wanted, text);
  }
  assert.equal(expandTemplate("{{ GetPrivateIP }}", []), "");
});

test("loopback counts as a private IPv4 address only if no other private address exists", () => {
  assert.deepEqual(privateIpv4(interfaces), ["10.0.0.1"]);
  assert.deepEqual(privateIpv4(more), ["10.0.0.1", "172.16.3.4"]);
  assert.deepEqual(privateIpv4(interfaces.filter(({ name }) => name === "eth1")), []);
  assert.deepEqual(privateIpv4(interfaces.filter(({ loopback }) => loopback)), ["127.0.0.1"]);
});

test("loopback, link-local and unique local addresses do not count as public IPv6 addresses", () => {
  assert.deepEqual(publicIpv6(interfaces), ["2606:4700::1"]);
  assert.deepEqual(publicIpv6([{ name: "x", address: "fd00::1", prefixBits: 64, loopback: false }]), []);
});
