// Lists the places where two records differ.
import type { Fields } from "./random-records.ts";

/** One difference. `place` is dotted, with `[]` for any item of a list. A missing value is undefined. */
export interface Change {
  place: string;
  from: unknown;
  to: unknown;
}

/** The fields that a server sets. */
const STAMPS = /^(?:Hash|(?:Create|Modify)Index|CreateTime|(?:Cre|Upd)atedAt)$/;

const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null;

/** True for what Go calls a zero value, and for an object that holds nothing else. */
export const isEmpty = (value: unknown): boolean =>
  Array.isArray(value) ? value.length === 0 : isObject(value) ? Object.values(value).every(isEmpty) : !value;

/** Every difference, even that between a missing and an empty value. */
export function changes(from: unknown, to: unknown, place = ""): Change[] {
  const below = (step: string): string => (place === "" ? step : `${place}.${step}`);
  if (Array.isArray(from) && Array.isArray(to) && from.length === to.length)
    return from.flatMap((item, at) => changes(item, to[at], below("[]")));
  if (Array.isArray(from) || Array.isArray(to) || !isObject(to) || !isObject(from ?? {}))
    return from === to ? [] : [{ place, from, to }];
  if (!isObject(from) && isEmpty(to)) return [{ place, from, to }];
  return [...new Set([...Object.keys(from ?? {}), ...Object.keys(to)])]
    .filter((key) => place !== "" || !STAMPS.test(key))
    .flatMap((key) => changes((from as Fields | undefined)?.[key], to[key], below(key)));
}

/** False if an empty value was only left out or filled in, as Go's encoder does. An empty list must not become null. */
export const matters = ({ from, to }: Change): boolean =>
  !isEmpty(from) || !isEmpty(to) || (from !== undefined && from !== null && to !== undefined);
