// The entry to X.509. Other folders import only this file, so that the ASN.1 library loads on first use and an agent
// or command that needs no certificate never pays for it.
import type { Pki } from "./types.ts";

export type * from "./types.ts";

let loaded: Pki | undefined;

/** Loads the X.509 functions. Later calls do not wait for the module loader. */
export async function loadPki(): Promise<Pki> {
  return (loaded ??= (await import("./functions.ts")).pki);
}
