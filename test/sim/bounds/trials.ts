// All trials that bound a time or a count of bytes.
import type { Trial } from "./lab.ts";
import { POOL_TRIALS } from "./pool-trials.ts";
import { TIME_TRIALS } from "./time-trials.ts";
import { TRANSFER_TRIALS } from "./transfer-trials.ts";
import { WITNESS_TRIALS } from "./witness-trials.ts";

export const TRIALS: readonly Trial[] = [...TIME_TRIALS, ...TRANSFER_TRIALS, ...WITNESS_TRIALS, ...POOL_TRIALS];

export const trialsThatFind = (bug: string): Trial[] => TRIALS.filter(({ finds }) => finds.includes(bug));
