// Takes the pictures that need a datacenter from `init`. page-pictures.ts includes them.
//
//   node scripts/operations-pictures.ts FOLDER
import type { Browser } from "playwright-core";
import { launchBrowser, Visitor } from "../test/page/browser.ts";
import { startOperations } from "../test/page/operations-scene.ts";

/** Writes a light, a dark and a narrow picture of each view into `folder`. */
export async function pictureOperations(browser: Browser, folder: string): Promise<void> {
  const endings: (() => unknown)[] = [];
  try {
    const scene = await startOperations({ after: (end) => endings.push(end as never) });
    await using visitor = await Visitor.open(browser, `${scene.base}/ui/dc1/locks`);
    const shoot = async (name: string, path: string | null, text: string | RegExp): Promise<void> => {
      if (path !== null) await visitor.goTo(path);
      await visitor.sees(text, "main");
      for (const look of ["phone", "dark", "light"]) {
        await visitor.page.setViewportSize({ width: look === "phone" ? 390 : 1440, height: 844 });
        await visitor.page.emulateMedia({ colorScheme: look === "dark" ? "dark" : "light" });
        await visitor.page.screenshot({ path: `${folder}/${name}-${look}.png` });
      }
    };
    await visitor.signIn(scene.token);
    for (const service of ["postgres", "mail"]) await scene.report(service, "critical");
    await shoot("alerts", "alerts", /it answered 503.*it answered 404/);
    await shoot("alerts-note", "now", "See why");
    for (const terms of [{ TTL: "1ms" }, { Server: true, Uses: 2 }, { Node: "app-04", TTL: "168h" }])
      await scene.send("PUT", "operator/invitation", terms);
    await shoot("invitations", "cluster/invitations", "app-04");
    await visitor.click("button", "Create invitation");
    await shoot("invitation", null, "shown only once");
    await shoot("backups", "cluster/backups", "The last proven backup");
    await scene.send("PUT", "agent/token/dns", { Token: await scene.tokenWith('key "a" { policy = "read" }') });
    await shoot("doctor", "cluster/doctor", "Passed");
    await scene.breakArchive();
    await shoot("backups-error", "cluster/backups", "ENOTDIR");
  } finally {
    await Promise.all(endings.map((end) => end()));
  }
}

if (import.meta.main) {
  const folder = process.argv[2];
  if (folder === undefined) throw new Error("Usage: node scripts/operations-pictures.ts FOLDER");
  const browser = await launchBrowser();
  await pictureOperations(browser, folder).finally(() => browser.close());
}
