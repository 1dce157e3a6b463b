// Cloudflare's regions for Durable Objects, and how to pick the one nearest to a client.
// https://developers.cloudflare.com/durable-objects/reference/data-location/

type Place = readonly [latitude: number, longitude: number];

/** The approximate midpoint of each region's data centres. */
const REGIONS: ReadonlyMap<string, Place> = new Map([
  ["wnam", [39, -119]],
  ["enam", [40, -79]],
  ["sam", [-23, -47]],
  ["weur", [50, 3]],
  ["eeur", [51, 21]],
  ["apac", [21, 108]],
  ["apac-ne", [36, 137]],
  ["apac-se", [2, 104]],
  ["oc", [-34, 151]],
  ["afr", [-27, 28]],
  ["me", [25, 55]],
]);
/** The likely location of a client when only its continent is known. */
const CONTINENTS: ReadonlyMap<string, Place> = new Map([
  ["AF", [5, 20]],
  ["AN", [-78, 167]],
  ["AS", [25, 100]],
  ["EU", [50, 10]],
  ["NA", [39, -95]],
  ["OC", [-30, 145]],
  ["SA", [-20, -55]],
]);

/** The client's location according to the edge (`request.cf`). */
export interface ClientPlace {
  readonly continent?: string;
  readonly latitude?: string;
  readonly longitude?: string;
}

/** The names of all regions. */
export const REGION_NAMES: readonly string[] = [...REGIONS.keys()];

/** Returns the region nearest to the client, or the first one if the client's location is unknown. */
export function nearestRegion(regions: readonly string[], client: ClientPlace | undefined): string {
  const from = placeOf(client);
  let [nearest = ""] = regions;
  if (from === undefined) return nearest;
  let best = Number.NEGATIVE_INFINITY;
  for (const region of regions) {
    const closeness = cosine(from, REGIONS.get(region) as Place);
    if (closeness > best) {
      nearest = region;
      best = closeness;
    }
  }
  return nearest;
}

function placeOf({ latitude = "", longitude = "", continent = "" }: ClientPlace = {}): Place | undefined {
  const place: Place = [Number(latitude), Number(longitude)];
  return latitude !== "" && longitude !== "" && place.every(Number.isFinite) ? place : CONTINENTS.get(continent);
}

/** The cosine of the central angle between two places. Larger means closer. */
function cosine([latitudeA, longitudeA]: Place, [latitudeB, longitudeB]: Place): number {
  const [a, b, apart] = [latitudeA, latitudeB, longitudeA - longitudeB].map((degrees) => (degrees * Math.PI) / 180);
  const x = a as number;
  const y = b as number;
  return Math.sin(x) * Math.sin(y) + Math.cos(x) * Math.cos(y) * Math.cos(apart as number);
}
