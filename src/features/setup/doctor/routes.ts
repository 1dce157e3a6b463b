// The route behind `doctor`.
import type { RouteRow } from "../../../http/route-table.ts";

/** The routes. */
export const doctorRoutes: readonly RouteRow[] = [];
