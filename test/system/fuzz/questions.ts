// Generates DNS questions of every supported kind, for real and odd names. Some packets are corrupted.
import { utf8 } from "../../../src/util/bytes.ts";
import type { Random } from "../../../src/util/random.ts";
import { pick, text } from "./values.ts";

const TYPES = [1, 28, 33, 16, 12, 255, 6, 2, 5, 41, 252, 65_535, 0];
const FORMS: readonly ((a: string, b: string) => string)[] = [
  (a) => `${a}.service.consul`,
  (a, b) => `${a}.${b}.service.consul`,
  (a, b) => `_${a}._${b}.service.consul`,
  (a) => `_${a}._tcp.service.dc1.consul`,
  (a) => `${a}.node.consul`,
  (a) => `${a}.node.dc2.consul`,
  (a) => `${a}.query.consul`,
  (a, b) => `${a}.${b}.query.dc1.consul`,
  (a) => `${a}.connect.consul`,
  (a) => `${a}.ingress.consul`,
  (a) => `${a}.virtual.consul`,
  (a) => `${a}.addr.dc1.consul`,
  () => "0a000009.addr.dc1.consul",
  () => "9.0.0.10.in-addr.arpa",
  () => "1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.ip6.arpa",
  (a) => `${a}.in-addr.arpa`,
  (a) => a,
  () => "consul",
];
const SUBNET = Uint8Array.of(0, 8, 0, 7, 0, 1, 24, 0, 10, 0, 0);

function nameOf(dotted: string): number[] {
  return [
    ...dotted.split(".").flatMap((label) => {
      const bytes = utf8(label).subarray(0, 63);
      return bytes.length === 0 ? [] : [bytes.length, ...bytes];
    }),
    0,
  ];
}

/** The bytes of a DNS message. */
export function questionPacket(random: Random): Uint8Array {
  const edns = random.below(2);
  const questions = random.below(10) === 0 ? random.below(200) : 1;
  const bytes = [random.below(256), random.below(256), 1, 0, 0, questions, 0, 0, 0, 0, 0, edns];
  for (let i = 0; i < questions; i += 1)
    bytes.push(...nameOf(pick(random, FORMS)(text(random), text(random))), 0, pick(random, TYPES) & 0xff, 0, 1);
  if (edns === 1) {
    const options = random.below(2) === 0 ? SUBNET : new Uint8Array(0);
    bytes.push(
      0,
      0,
      41,
      ...pick(random, [
        [4, 208],
        [255, 255],
        [0, 0],
        [2, 0],
      ]),
      0,
      0,
      0,
      0,
      0,
      options.length,
      ...options,
    );
  }
  const whole = Uint8Array.from(bytes);
  if (random.below(4) > 0) return whole;
  for (let changes = random.below(4); changes > 0; changes -= 1)
    whole[random.below(whole.length)] = pick(random, [0, 0xc0, 0xff, 12, random.below(256)]);
  return random.below(3) === 0 ? whole.subarray(0, random.below(whole.length)) : whole;
}
