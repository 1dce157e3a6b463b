// The text of an invitation, and the rules by which the store spends one.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatInvitation,
  isPasteOver,
  parseInvitation,
} from "../../../../src/features/init/joining/invitation-text.ts";
import { Log, random, register } from "../../../state/fixtures.ts";
import { INVITATION, tokenNumbered } from "../../../state/invitation-fixtures.ts";

const SAID = {
  authorityHash: new Uint8Array(32).fill(0xfb),
  secret: new Uint8Array(32).fill(0xff),
  datacenter: "dc1",
  domain: "consul.",
  servers: ["10.0.0.1:8300", "[fd00::2]:8300"],
};

function invited(terms = {}): Log {
  const log = new Log();
  log.value({ type: "level.set", level: 3 });
  log.value({ type: "invitation.create", invitation: { ...INVITATION, ...terms } });
  return log;
}

const useBy = (machine: number, token = machine, more = {}) =>
  ({
    type: "invitation.use",
    secretHash: INVITATION.SecretHash,
    node: `n${machine}`,
    keyHash: `k${machine}`,
    nowMs: 2000,
    tokens: [tokenNumbered(token)],
    ...more,
  }) as const;

test("an invitation is a single word that still parses after copying adds line breaks", () => {
  const word = formatInvitation(SAID);
  assert.match(word, /^pci1_[\w-]+$/);
  assert.deepEqual(parseInvitation(` ${word.slice(0, 50)}\r\n${word.slice(50)}\n`), SAID);
});

test("a truncated invitation is refused, and the error does not echo the invitation", () => {
  const word = formatInvitation(SAID);
  for (let length = 0; length < word.length; length++)
    assert.throws(() => parseInvitation(word.slice(0, length)), /^\w+: (?:This is not an|The) invitation(?:,| is inc)/);
  assert.throws(() => parseInvitation(word.replace("pci1", "pci3")), /newer version/);
});

test("a repeated join call consumes the invitation only once, and returns the same tokens", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const log = invited({ Uses: 3 });
    const next = random(seed);
    const given = new Map();
    for (let call = 0; call < 40; call++) {
      const machine = next(8);
      const command = useBy(machine, call);
      if (given.has(machine)) assert.deepEqual(log.value(command), given.get(machine));
      else if (given.size < 3) given.set(machine, log.value(command));
      else assert.match(log.refusal(command), /is used up/);
    }
    const stored = Array.from({ length: 40 }, (_, call) => tokenNumbered(call).AccessorID).filter(
      (id) => log.store.aclToken(id).value !== null,
    );
    assert.deepEqual(stored, [...given.values()].flat());
  }
});

test("a join with a wrong secret, expired invitation or duplicate name does not consume the invitation", () => {
  const log = invited({ Uses: 2 });
  log.value(register("taken"));
  assert.match(log.refusal(useBy(1, 1, { secretHash: "other" })), /unknown/);
  assert.match(log.refusal(useBy(1, 1, { nowMs: INVITATION.ExpirationTime })), /expired/);
  assert.match(log.refusal(useBy(1, 1, { node: "TAKEN" })), /is taken/);
  log.value(useBy(1));
  assert.match(log.refusal(useBy(2, 2, { node: "N1" })), /is taken/);
  log.value(useBy(2));
});

test("two invitations cannot both create the same datacenter", () => {
  const terms = { Server: true, Datacenter: "dc2" };
  const log = invited(terms);
  log.value({ type: "invitation.create", invitation: { ...INVITATION, ...terms, ID: "second", SecretHash: "second" } });
  const tokens = log.value(useBy(1));
  assert.match(log.refusal(useBy(2, 2, { secretHash: "second" })), /has founded "dc2"/);
  assert.deepEqual(log.value(useBy(1, 3)), tokens);
});

test("at most 256 invitations are stored, and expired invitations are evicted first", () => {
  const log = invited();
  const create = (number: number, CreateTime: number) =>
    ({
      type: "invitation.create",
      invitation: { ...INVITATION, ID: `i${number}`, CreateTime, ExpirationTime: 9000 },
    }) as const;
  for (let number = 1; number < 256; number++) log.value(create(number, 1000));
  assert.match(log.refusal(create(256, 1000)), /256 valid invitations/);
  log.value(create(256, INVITATION.ExpirationTime));
  assert.equal(log.store.invitations().value.length, 256);
});

test("an invitation is taken with quotes or a code fence around it, however it is wrapped", () => {
  const pairs = ['"|"', "'|'", "`|`.", "“|”", "‘|’", "„|“", "« | »", "<|>", "**|**", "\u200b|", "```|```"];
  const fences = ["```\n|\n```", "```text\r\n|\r\n```", "~~~ sh\n|\n~~~", "> ```\n> |\n> ```"];
  for (const form of [...pairs, ...fences])
    for (const width of [3, 41, 1000]) {
      const wrapped = formatInvitation(SAID)
        .match(new RegExp(`.{1,${width}}`, "g"))!
        .join("\n");
      const pasted = `${form.replace("|", wrapped)}\n`;
      assert.deepEqual(parseInvitation(pasted), SAID, form);
      let read = "";
      assert.ok(pasted.split(/(?<=\n)/).some((line) => isPasteOver((read += line))));
      assert.deepEqual(parseInvitation(read), SAID, form);
    }
});

test("the prompt waits only for text that can still become an invitation", () => {
  const word = formatInvitation(SAID);
  for (let length = 0; length < word.length; length++) assert.ok(!isPasteOver(`"${word.slice(0, length)}\n`));
  const part = word.slice(0, 50);
  for (const text of [
    "hello",
    '""',
    '" "',
    "``",
    "```\n```",
    "$INVITATION",
    "pci3_a",
    `${part}…`,
    `"${part}"`,
    `~~~\n${part}\n~~~`,
    word + word,
  ]) {
    assert.ok(isPasteOver(`${text}\n`), text);
    assert.throws(() => parseInvitation(text), /invitation/);
  }
});
