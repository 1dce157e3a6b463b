// The installed package has these folders at its top, where the manual and users' own scripts look for them.
import { cpSync, rmSync } from "node:fs";

for (const name of ["monitoring", "systemd"]) {
  const target = new URL(`../${name}`, import.meta.url);
  rmSync(target, { recursive: true, force: true });
  cpSync(new URL(`../packaging/${name}`, import.meta.url), target, { recursive: true });
}
