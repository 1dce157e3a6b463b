// The second script: the views and forms that are not needed to show what is failing. view/on-demand.tsx fetches it.
// This import makes the bundler leave all shared code in the first script.
import "./main.tsx";

export { Access } from "./view/access/index.tsx";
export { Alerts } from "./view/alerts.tsx";
export { InstanceHistory, Past, ServiceHistory } from "./view/availability.tsx";
export { Cluster } from "./view/cluster.tsx";
export { Config } from "./view/config.tsx";
export { Intentions, ServiceIntentions } from "./view/intentions.tsx";
export { KeyChanges } from "./view/key-changes.tsx";
export { Keys } from "./view/keys.tsx";
export { ServiceRoutes } from "./view/routes.tsx";
export { AddUrl, FirstService, RemoveUrl } from "./view/urls.tsx";
