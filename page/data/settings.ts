// What the browser remembers: the token, the colour scheme, and whether single keys are shortcuts.
import { type Signal, signal } from "@preact/signals";
import { hasDraft, root } from "./place.ts";

type Area = "localStorage" | "sessionStorage";

// Names include the root, because one proxy may serve several clusters under different prefixes.
export function recall(name: string): string {
  try {
    return sessionStorage.getItem(root + name) ?? localStorage.getItem(root + name) ?? "";
  } catch {
    return "";
  }
}

/** An empty value forgets the name. */
export function remember(name: string, value: string, area: Area = "localStorage"): void {
  try {
    for (const each of [sessionStorage, localStorage]) each.removeItem(root + name);
    if (value !== "") window[area].setItem(root + name, value);
  } catch {
    // The browser blocks storage for this site.
  }
}

function setting(name: string): Signal<string> {
  const value = signal(recall(name));
  value.subscribe((text) => remember(name, text));
  return value;
}

export const THEMES = { "": "System", light: "Light", dark: "Dark" };
export const theme = setting("theme");
/** "off" or empty. */
export const shortcuts = setting("shortcuts");

/** Tokens are stored with this prefix, so a sign-out also ends those of tabs that missed its event. */
const lastSignOut = recall("signed-out");
if (!recall("token").startsWith(lastSignOut)) for (const name of ["token", "draft"]) remember(name, "");
export const token = recall("token").slice(lastSignOut.length);

/** Set by an editor. It gives the text from which the editor can start again after a sign-in. */
export const beforeSignIn: { draft?: () => string } = {};

/** Signs in, or out if the token is empty. Reloading ensures that nothing read with the old token stays. */
export function switchToken(next: string, stay = false): void {
  remember("token", next && recall("signed-out") + next, stay ? "localStorage" : "sessionStorage");
  if (next === "") remember("signed-out", `${Date.now()} `);
  else if (hasDraft.value && beforeSignIn.draft) {
    remember("draft", beforeSignIn.draft(), "sessionStorage");
    hasDraft.value = false;
  }
  location.reload();
}

/** A sign-out in any tab signs this one out. */
export function followSignOut(): void {
  for (const event of ["storage", "pageshow"])
    addEventListener(event, () => {
      if (token === "" || recall("signed-out") === lastSignOut) return;
      // The question about a draft could keep the token in use.
      hasDraft.value = false;
      location.reload();
    });
}
