// Starts the web page. DESIGN.md explains its parts.
import { render } from "preact";
import { watchConnection } from "./data/connection.ts";
import { keepLive, use } from "./data/live.ts";
import { followLinks } from "./data/place.ts";
import { theme } from "./data/settings.ts";
import { catalogFeed, journalFeed } from "./data/store.ts";
import { App } from "./view/app.tsx";
import { holdUnderPointer } from "./view/held.ts";
import { listenToKeys } from "./view/keyboard.ts";
import { showStateInTab } from "./view/tab.ts";

theme.subscribe((name) => (document.documentElement.dataset.theme = name));
followLinks();
watchConnection();
keepLive();
holdUnderPointer();
listenToKeys();
showStateInTab();
use(catalogFeed, 1);
use(journalFeed, 1);
render(<App />, document.body.appendChild(document.createElement("div")));
