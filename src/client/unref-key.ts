// Lets a watch tell the `fetch` of `loadClientOptions` that its request must keep no process alive.

/** A key in the options of such a request. That `fetch` passes the socket to its value, and any other ignores it. */
export const UNREF: unique symbol = /* @__PURE__ */ Symbol.for("proconsul.unref");
