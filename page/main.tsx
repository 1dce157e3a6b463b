// Starts the web UI. DESIGN.md explains its parts.
import { render } from "preact";
import { watchConnection } from "./data/connection.ts";
import { countKeys } from "./data/key-counts.ts";
import { keepLive } from "./data/live.ts";
import { followLinks } from "./data/place.ts";
import { followRights } from "./data/rights.ts";
import { followSignOut, theme } from "./data/settings.ts";
import { followDatacenter } from "./data/store.ts";
import { App } from "./view/app.tsx";
import { closeDialog } from "./view/dialog.tsx";
import { holdUnderPointer } from "./view/held.ts";
import { listenToKeys } from "./view/keyboard.ts";
import { showStateInTab } from "./view/tab.ts";

theme.subscribe((name) => (document.documentElement.dataset.theme = name));
followLinks();
addEventListener("popstate", closeDialog);
watchConnection();
followRights();
followSignOut();
keepLive();
holdUnderPointer();
listenToKeys();
showStateInTab();
followDatacenter();
countKeys();
render(<App />, document.body.appendChild(document.createElement("div")));
