// Forwarding to recursors: which questions are sent, in what order, and what is used from the replies.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeMessage, encodeMessage, type DnsMessage } from "../../src/dns/message.ts";
import { RCODE, type ResourceRecord, TYPE } from "../../src/dns/record-types.ts";
import { recursorAddress } from "../../src/dns/recursor.ts";
import type { DnsTransport } from "../../src/dns/source.ts";
import { OperationalError } from "../../src/types/error.ts";
import { ask, askLater, lines, serviceFor } from "./ask.ts";
import { MemorySource } from "./memory-source.ts";

interface Asked {
  recursor: string;
  transport: DnsTransport;
  timeoutMs: number;
  query: DnsMessage;
}

type Reaction = (query: DnsMessage, transport: DnsTransport) => Partial<DnsMessage> | null | Uint8Array;

/** A catalog with scripted recursors. Null means no reply. */
function recursing(reactions: Record<string, Reaction>): { source: MemorySource; asked: Asked[] } {
  const asked: Asked[] = [];
  const source = new MemorySource().register({ Node: "a", Address: "10.0.0.1", Service: { Service: "web" } });
  source.recurse = (packet, transport, recursor, timeoutMs) => {
    const query = decodeMessage(packet)!;
    asked.push({ recursor, transport, timeoutMs, query });
    const reaction = reactions[recursor]!(query, transport);
    if (reaction === null) return Promise.reject(new OperationalError("timeout", "silence"));
    if (reaction instanceof Uint8Array) return Promise.resolve(reaction);
    return Promise.resolve(encodeMessage({ ...query, response: true, recursionAvailable: true, ...reaction }));
  };
  return { source, asked };
}

const address = (name: string, last = 1): ResourceRecord => ({
  type: "A",
  name,
  ttl: 60,
  address: Uint8Array.of(192, 0, 2, last),
});
const answers: Reaction = (query) => ({ answers: [address(query.questions[0]!.name)] });
const FIRST = "192.0.2.1:53";
const SECOND = "192.0.2.2:53";
const recursors = ["192.0.2.1", "192.0.2.2"];

test("DNS: a foreign name is forwarded to the first recursor with a new ID, over the client's transport", async () => {
  const { source, asked } = recursing({ [FIRST]: answers });
  const service = serviceFor(source, { recursors, recursorTimeoutMs: 1500 });
  const ids = new Set<number>();
  for (const transport of ["udp", "tcp"] as const) {
    const reply = await askLater(service, "A", "www.example.com", { transport, id: 77 });
    assert.equal(reply.id, 77);
    assert.equal(reply.flag_ra, true);
    assert.deepEqual(lines(reply.answers), ["A www.example.com 60 192.0.2.1"]);
    const last = asked.at(-1)!;
    assert.deepEqual([last.recursor, last.transport, last.timeoutMs], [FIRST, transport, 1500]);
    assert.equal(last.query.recursionDesired, true);
    ids.add(last.query.id);
  }
  assert.equal(ids.size, 2);
});

test("DNS: the next recursor is tried after a timeout, an error code or a mismatched answer", async () => {
  const bad: [string, Reaction][] = [
    ["silence", () => null],
    ["SERVFAIL", () => ({ rcode: RCODE.SERVFAIL })],
    ["REFUSED", () => ({ rcode: RCODE.REFUSED })],
    ["another id", (query) => ({ id: query.id ^ 1 })],
    ["another question", () => ({ questions: [{ name: "www.example.org", type: TYPE.A, class: 1 }] })],
    ["a question", () => ({ response: false })],
    ["rubbish", () => Uint8Array.of(1, 2, 3)],
  ];
  for (const [what, reaction] of bad) {
    const { source, asked } = recursing({ [FIRST]: reaction, [SECOND]: answers });
    const reply = await askLater(serviceFor(source, { recursors }), "A", "www.example.com");
    assert.equal(reply.rcode, "NOERROR", what);
    assert.deepEqual(
      asked.map(({ recursor }) => recursor),
      [FIRST, SECOND],
      what,
    );
  }
});

test("DNS: a recursor's NXDOMAIN or differently cased answer is accepted", async () => {
  const { source, asked } = recursing({
    [FIRST]: (query) => ({ rcode: RCODE.NXDOMAIN, questions: [{ ...query.questions[0]!, name: "WWW.example.com" }] }),
  });
  const reply = await askLater(serviceFor(source, { recursors }), "A", "www.example.com");
  assert.deepEqual([reply.rcode, asked.length], ["NXDOMAIN", 1]);
});

test("DNS: if all recursors fail, the client gets SERVFAIL with RA and EDNS", async () => {
  const { source } = recursing({ [FIRST]: () => null, [SECOND]: () => ({ rcode: RCODE.REFUSED }) });
  const reply = await askLater(serviceFor(source, { recursors }), "A", "www.example.com", { edns: 1232 });
  assert.deepEqual(
    [reply.rcode, reply.flag_ra, reply.flag_aa, lines(reply.additionals)],
    ["SERVFAIL", true, false, ["OPT"]],
  );
  source.recurse = undefined as never;
  assert.equal((await askLater(serviceFor(source, { recursors }), "A", "www.example.com")).rcode, "SERVFAIL");
});

test("DNS: the random strategy can start with any recursor", async () => {
  const { source, asked } = recursing({ [FIRST]: answers, [SECOND]: answers });
  const service = serviceFor(source, { recursors, recursorStrategy: "random" });
  for (let i = 0; i < 40; i += 1) await askLater(service, "A", "www.example.com");
  const first = asked.filter(({ recursor }) => recursor === FIRST).length;
  assert.ok(first > 5 && first < 35, `${first} of 40`);
});

test("DNS: questions in our own domain are never forwarded, and their answers set RA", () => {
  const { source, asked } = recursing({});
  const service = serviceFor(source, { recursors });
  assert.equal(ask(service, "A", "web.service.consul").flag_ra, true);
  assert.equal(ask(service, "A", "none.service.consul").rcode, "NXDOMAIN");
  assert.equal(asked.length, 0);
});

test("DNS: a reverse lookup of an unknown address is forwarded to the recursors", async () => {
  const { source, asked } = recursing({
    [FIRST]: (query) => ({
      answers: [{ type: "PTR", name: query.questions[0]!.name, ttl: 1, target: "x.example.org" }],
    }),
  });
  const service = serviceFor(source, { recursors });
  assert.deepEqual(lines(ask(service, "PTR", "1.0.0.10.in-addr.arpa").answers), [
    "PTR 1.0.0.10.in-addr.arpa 0 a.node.dc1.consul",
  ]);
  const reply = await askLater(service, "PTR", "9.9.9.9.in-addr.arpa");
  assert.deepEqual(lines(reply.answers), ["PTR 9.9.9.9.in-addr.arpa 1 x.example.org"]);
  assert.equal(asked.length, 1);
});

test("DNS: a service's external host name is resolved by a recursor, to at most five addresses without EDNS", async () => {
  const { source, asked } = recursing({
    [FIRST]: (query) => ({
      answers: [
        { type: "CNAME", name: "db.example.org", ttl: 9, target: "x.example.org" },
        ...Array.from({ length: 9 }, (_, i) => address("x.example.org", i)),
        { type: "TXT", name: query.questions[0]!.name, ttl: 1, texts: [] },
      ],
    }),
  });
  source.register({ Node: "e", Address: "10.0.0.9", Service: { Service: "ext", Address: "db.example.org", Port: 5 } });
  const service = serviceFor(source, { recursors, serviceTtlSeconds: new Map([["ext", 7]]) });
  const plain = await askLater(service, "A", "ext.service.consul", { transport: "tcp" });
  assert.equal(plain.answers.length, 2 + 5);
  assert.ok(plain.answers.every(({ ttl }) => ttl === 7));
  const edns = await askLater(service, "A", "ext.service.consul", { transport: "tcp", edns: 4096 });
  assert.equal(edns.answers.length, 1 + 10);
  const srv = await askLater(service, "SRV", "ext.service.consul", { transport: "tcp" });
  assert.deepEqual([srv.answers.length, srv.additionals.length], [1, 1 + 5]);
  const aaaa = await askLater(service, "AAAA", "ext.service.consul", { transport: "tcp" });
  assert.deepEqual(
    aaaa.answers.map(({ type }) => type),
    ["CNAME", "CNAME"],
  );
  assert.deepEqual(
    asked.map(({ query }) => query.questions[0]!.type),
    [TYPE.A, TYPE.A, TYPE.A, TYPE.AAAA],
  );
  assert.ok(asked.every(({ transport }) => transport === "udp"));
});

test("DNS: a recursor's truncated answer for a host name is retried over TCP", async () => {
  const { source, asked } = recursing({
    [FIRST]: (_query, transport) =>
      transport === "udp" ? { truncated: true } : { answers: [address("www.example.org")] },
  });
  source.register({ Node: "cname", Address: "www.example.org" });
  const reply = await askLater(serviceFor(source, { recursors }), "A", "cname.node.consul");
  assert.deepEqual(lines(reply.answers), [
    "A www.example.org 60 192.0.2.1",
    "CNAME cname.node.consul 0 www.example.org",
  ]);
  assert.deepEqual(
    asked.map(({ transport }) => transport),
    ["udp", "tcp"],
  );
});

test("DNS: the host names of one answer are resolved concurrently, up to a limit", async () => {
  const { source, asked } = recursing({ [FIRST]: answers });
  for (let i = 0; i < 100; i += 1) {
    source.register({ Node: `e${i}`, Address: `h${i}.example.org`, Service: { Service: "ext", Port: i + 1 } });
  }
  const reply = await askLater(serviceFor(source, { recursors }), "SRV", "ext.service.consul", { transport: "tcp" });
  assert.equal(reply.answers.length, 100);
  assert.equal(asked.length, 32);
});

test("recursor addresses are normalized to an address and a port", () => {
  const rows = [
    ["8.8.8.8", "8.8.8.8:53"],
    ["8.8.8.8:5353", "8.8.8.8:5353"],
    ["2001:db8::1", "[2001:db8::1]:53"],
    ["[2001:db8::1]", "[2001:db8::1]:53"],
    ["[2001:db8::1]:5353", "[2001:db8::1]:5353"],
  ] as const;
  for (const [given, want] of rows) assert.equal(recursorAddress(given), want);
});
