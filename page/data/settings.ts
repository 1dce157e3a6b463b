// What the browser remembers: the token, the colour scheme, and whether single keys are shortcuts.
import { type Signal, signal } from "@preact/signals";
import { root } from "./place.ts";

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

/** Signs in, or out if the token is empty. Reloading ensures that nothing read with the old token stays. */
export function switchToken(token: string, stay = false): void {
  remember("token", token, stay ? "localStorage" : "sessionStorage");
  location.reload();
}
