// Chains a step onto a result that may or may not be a promise. Hot paths stay synchronous when they can.

/** Calls `next` with the value: at once if it is at hand, or else when the promise resolves. */
export function andThen<T, U>(value: T | Promise<T>, next: (value: T) => U | Promise<U>): U | Promise<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}
