// Other stores have other names for a TTL. A write that ignored one would keep its key for ever, without a sign.

/** True for such a name of an option, a parameter or a field, as of Redis, Workers KV or cookies, and for ours. */
export const isTtlName = (name: string): boolean => /^(ttl|expir)|ttl$|^([ep]x(at)?|max.?age)$/i.test(name);
