// Decodes the JSON files in which a Consul agent persists its services, its checks and the results of TTL checks.
import { type ParsedCheck, checkFault, checkFields } from "../../../config/definitions/check-definition.ts";
import type { HealthCheck, NodeService } from "../../../types/records.ts";
import {
  bool,
  DecodeError,
  type Decoder,
  int,
  map,
  mapped,
  nullable,
  object,
  raw,
  string,
} from "../../../util/decode-json.ts";
import { toUserMap } from "../../../util/user-map.ts";
import { checkRow, serviceRow } from "./decode-rows.ts";

/** A file in `services/`. */
export const serviceFile: Decoder<{ Token: string; Service: NodeService; LocallyRegisteredAsSidecar: boolean }> =
  object({ Token: string, Service: serviceRow, LocallyRegisteredAsSidecar: bool });

/** Unset fields are dropped, so that an unknown field is an error only if the check relies on it. */
const definition: Decoder<ParsedCheck> = mapped(map(raw), (given, path) => {
  // Consul fills in the two proxy targets itself, for checks that it routes through a sidecar.
  const { ProxyHTTP: _http, ProxyGRPC: _grpc, ...fields } = given;
  const set = Object.entries(fields).filter(([name, value]) => Boolean(value) || name === "H2PingUseTLS");
  const check = checkFields.http(toUserMap(set), path);
  const fault = checkFault(check);
  if (fault !== null) throw new DecodeError(fault);
  return check;
});

/** A file in `checks/`. A maintenance mode has no `ChkType`. */
export const checkFile: Decoder<{ Token: string; Check: HealthCheck; ChkType: ParsedCheck | null }> = object({
  Token: string,
  Check: checkRow,
  ChkType: nullable(definition),
});

/** A file in `checks/state/`. `Expires` is in seconds since the epoch. */
export const stateFile: Decoder<{ CheckID: string; Status: string; Output: string; Expires: number }> = object({
  CheckID: string,
  Status: string,
  Output: string,
  Expires: int,
});
