// The IDs of the checks that stand for maintenance mode.

/** The id of a node's maintenance check. */
export const nodeMaintenanceId = "_node_maintenance";
const serviceMaintenancePrefix = "_service_maintenance:";

/** The id of the check that puts a service into maintenance mode. */
export function serviceMaintenanceId(serviceId: string): string {
  return serviceMaintenancePrefix + serviceId;
}

/** The id of the maintenance check of a service, or of the node (""). */
export const maintenanceId = (serviceId: string): string =>
  serviceId === "" ? nodeMaintenanceId : serviceMaintenanceId(serviceId);

/** True for the id of a node or service maintenance check. */
export function isMaintenanceId(checkId: string): boolean {
  return checkId === nodeMaintenanceId || checkId.startsWith(serviceMaintenancePrefix);
}
