// A client that gets no reply cannot know whether its write was applied. If the write has an idempotency key, it may be
// sent again: it is applied once, and a repeat gets the first result. This derives the endpoint for such keyed writes
// from the plain one, such as `kv.put.once` from `kv.put`.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Command, CommandResult } from "../state/command.ts";
import {
  type IdempotencyKey,
  idempotencyKeyForm,
  type KeyedResult,
  type KeyRefusal,
} from "../state/commands/idempotency.ts";
import type { StateStore } from "../state/store.ts";
import { forgottenStarts } from "../state/tables/forgotten-starts.ts";
import type { KeptWrite } from "../state/tables/idempotency-keys.ts";
import { type ErrorCode, invalid, OperationalError } from "../types/error.ts";
import { andThen } from "../util/and-then.ts";
import { utf8 } from "../util/bytes.ts";
import type { CommandEndpoint, PrepareContext, Prepared } from "./endpoint.ts";
import type { CommandChecks } from "./gateway-checks.ts";
import { refuseDuringMigration } from "./kv-expiring.ts";

/** Ends the name of such an endpoint. */
export const KEYED_SUFFIX = ".once";

/** The arguments of the plain endpoint, with a key. */
export interface KeyedArgs<A> {
  key: IdempotencyKey;
  args: A;
}

type Verdict = Exclude<KeyedResult, KeyRefusal>["verdict"];

/** What became of the key, with the plain endpoint's result or error unless the write was refused for its key. */
export type KeyedAnswer<R> =
  | { verdict: Verdict; value: R }
  | { verdict: Verdict; error: { code: ErrorCode; message: string } }
  | KeyRefusal;

type KeyedEndpoint<A, R> = CommandEndpoint<KeyedArgs<A>, KeyedAnswer<R>>;

const derived = new WeakMap<object, unknown>();

/** The keyed form of an endpoint that has `replay`. */
export function keyed<A, R>(plain: CommandEndpoint<A, R>): KeyedEndpoint<A, R> {
  if (!derived.has(plain)) derived.set(plain, derive(plain));
  return derived.get(plain) as KeyedEndpoint<A, R>;
}

const ignored = <R>(value: R): KeyedAnswer<R> => ({ verdict: "ignored", value });

function derive<A, R>(plain: CommandEndpoint<A, R>): KeyedEndpoint<A, R> {
  const { visible, denied, wide } = plain;
  return {
    kind: "command",
    name: plain.name + KEYED_SUFFIX,
    gateway: gatewayOf(plain.gateway),
    ...(plain.isBatchable && { isBatchable: true }),
    isSheddable: ({ args }) => plain.isSheddable?.(args) === true,
    needs: (call, state) => firstOf(state, call)?.Needs ?? plain.needs(call.args, state),
    ...(denied && {
      denied: (rights, call, state) => {
        // The plain endpoint's answer would say that nothing was written.
        if (firstOf(state, call) !== undefined) throw new OperationalError("permission-denied", "Permission denied");
        const value = denied(rights, call.args, state);
        // A success without rights has changed nothing, and neither will its repeats.
        return value === true ? { verdict: "honoured", value } : ignored(value);
      },
    }),
    ...(visible && {
      visible: (answer, rights, { args }, state) =>
        "value" in answer ? { ...answer, value: visible(answer.value, rights, args, state) } : answer,
    }),
    ...(wide && {
      wide: {
        applies: (call) => wide.applies(call?.args),
        check: (state, call, rights) => (firstOf(state, call) ? null : wide.check(state, call.args, rights)),
        *complete(answer, rights) {
          return "value" in answer ? { ...answer, value: yield* wide.complete(answer.value, rights) } : answer;
        },
      },
    }),
    prepare(context, call, request) {
      const { state } = context;
      const first = firstOf(state, call);
      if (first !== undefined) return { answer: answerOf(plain, { verdict: "replayed", result: first.Result }) };
      // When the table of keys or the memory is nearly full, a write of several steps, such as deleting a large tree,
      // should be refused before its first step or not at all.
      const step = plain.stepOf?.(state, call.args);
      const owner = state.formatVersion >= forgottenStarts.formatVersion ? ownerOf(request) : "";
      if ((step !== "later" && state.held?.isFillingUp === true) || (step === "first" && !state.hasSpareKeys(owner))) {
        context.keyRefused();
        return { answer: { verdict: "full" } };
      }
      refuseDuringMigration(state);
      return withKey(plain, call, owner, context, plain.prepare(context, call.args, request));
    },
  };
}

/**
 * The table of idempotency keys is shared out among clients. This says whose share a write takes: its token's accessor.
 * Without ACLs there is none, but apps may still send tokens of their own, so a hash of that is used.
 */
function ownerOf({ accessor = "", token = "" }: { accessor?: string; token?: string } = {}): string {
  return accessor !== "" || token === "" ? accessor : sha256(utf8(token)).subarray(0, 4).toHex();
}

/** The write that a call repeats. @throws OperationalError if it has no valid key. */
function firstOf(state: StateStore, call: KeyedArgs<unknown>): KeptWrite | undefined {
  if (idempotencyKeyForm(call?.key) !== null) throw invalid("the call has a malformed idempotency key");
  return state.repeatedBy(call.key);
}

function withKey<A, R>(
  plain: CommandEndpoint<A, R>,
  { key: { id, request, sequence, startMs }, args }: KeyedArgs<A>,
  owner: string,
  context: PrepareContext,
  prepared: Prepared<R>,
): Prepared<KeyedAnswer<R>> {
  const needs = plain.needs(args, context.state);
  // This request writes nothing however often it comes, and anybody may send it. So it must take no room in the table
  // of idempotency keys.
  if ("answer" in prepared && (prepared.isRenewal || !needs.some(({ access }) => access === "write")))
    return { answer: andThen(prepared.answer, (value): KeyedAnswer<R> => ({ verdict: "honoured", value })) };
  const idempotency: IdempotencyKey = { id, request, sequence, startMs };
  if (owner !== "") idempotency.owner = owner;
  if (needs.some(({ resource }) => resource !== "key")) idempotency.needs = needs;
  const command =
    "answer" in prepared ? ({ type: "idempotency.answer", answer: prepared.answer } as Command) : prepared.command;
  return {
    command: { ...command, idempotency },
    reply(result) {
      if (!result.ok) throw new OperationalError(result.error.code, result.error.message);
      const keyedResult = result.value as unknown as KeyedResult;
      if (keyedResult.lacksRoom === true) context.keyRefused();
      return answerOf(plain, keyedResult);
    },
  };
}

function answerOf<A, R>(plain: CommandEndpoint<A, R>, keyedResult: KeyedResult): KeyedAnswer<R> {
  if (!("result" in keyedResult)) return keyedResult;
  const { verdict, result } = keyedResult;
  if (result === null)
    throw new OperationalError(
      "outcome-unknown",
      'This write was carried out before, and was not repeated. "history forget" has removed its result',
    );
  try {
    return { verdict, value: plain.replay!(result as CommandResult) };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return { verdict, error: { code: error.code, message: error.message } };
  }
}

/** Makes a gateway's checks look at the plain arguments. */
function gatewayOf(checks: CommandChecks): CommandChecks {
  const { subject } = checks;
  const values = checks.isWrite ? checks.values : null;
  const argsOf = (call: unknown): unknown => Object(call).args;
  return {
    ...checks,
    isWrite: true,
    values: values && ((call) => values(argsOf(call))),
    ...(subject !== undefined && {
      subject: (call: unknown) => (typeof subject === "string" ? Object(argsOf(call))[subject] : subject(argsOf(call))),
    }),
  };
}
