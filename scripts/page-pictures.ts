// Takes a picture of every view of the web UI: light, dark, and on a phone. They are for looking at, not comparing.
//
//   node scripts/page-pictures.ts FOLDER [SECONDS]     # SECONDS pass between the failures that the pictures show
import { setTimeout as sleep } from "node:timers/promises";
import { launchBrowser, Visitor } from "../test/page/browser.ts";
import { database, ROOT_TOKEN, send, startScene } from "../test/page/scene.ts";
import { pictureAccess } from "./access-pictures.ts";
import { pictureOperations } from "./operations-pictures.ts";

const [folder, seconds = "0"] = process.argv.slice(2);
if (folder === undefined) throw new Error("Usage: node scripts/page-pictures.ts FOLDER [SECONDS]");
const [browser, scene] = await Promise.all([launchBrowser(), startScene(() => sleep(Number(seconds) * 1000))]);
try {
  await using visitor = await Visitor.open(browser, scene.server.base);
  const { page } = visitor;
  const shoot = async (name: string): Promise<void> => {
    for (const look of ["phone", "dark", "light"]) {
      await page.setViewportSize({ width: look === "phone" ? 390 : 1440, height: 844 });
      await page.emulateMedia({ colorScheme: look === "dark" ? "dark" : "light" });
      await page.screenshot({ path: `${folder}/${name}-${look}.png` });
    }
  };
  const open = async ([path, text]: readonly [string, string]): Promise<void> => {
    await page.goto(`${scene.server.base}/ui/dc1/${path}`);
    await visitor.sees(text);
  };
  await visitor.sees("Stay signed in");
  await shoot("sign-in");
  await visitor.signIn(ROOT_TOKEN);
  for (const [name, view] of Object.entries(scene.views)) await open(view).then(() => shoot(name));
  await page.keyboard.press("?");
  await shoot("settings");
  await page.keyboard.press("Escape");
  await page.keyboard.type("/config/w");
  await visitor.sees("log_level", "dialog");
  await shoot("find");
  await open(scene.views.editor!);
  await page.fill("textarea", database(128));
  await send(scene.server, "PUT", "kv/config/web/database.json", database(64));
  await visitor.sees("Keep mine");
  await shoot("merge");
  // The two instances of mail stop for different reasons.
  for (const [Node, ID, Status, Output] of [
    ["app-20", "mail-1", "critical", "dial tcp 10.4.2.20:25: connection refused"],
    ["app-17", "mail-2", "passing", ""],
  ]) {
    const Service = { ID, Service: "mail", Port: 25 };
    const Check = { Name: ID, ServiceID: ID, Status, Output };
    await send(scene.server, "PUT", "catalog/register", { Node, SkipNodeUpdate: true, Service, Check });
  }
  await visitor.page.fill("textarea", database(32));
  await open(["now", "mail has no healthy instance"]);
  await shoot("outage");
  await pictureAccess(browser, folder);
  await pictureOperations(browser, folder);
} finally {
  await Promise.all([browser.close(), scene.stop()]);
}
