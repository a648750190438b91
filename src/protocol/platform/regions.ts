/** A point on the globe, in degrees. */
export interface GeoLocation {
  readonly latitude: number;
  readonly longitude: number;
}

/** The platform's location hints, each with a point in the middle of its data centres. */
export const locations = {
  wnam: { latitude: 37.8, longitude: -122.4 },
  enam: { latitude: 39, longitude: -77.5 },
  sam: { latitude: -23.5, longitude: -46.6 },
  weur: { latitude: 50.1, longitude: 4.4 },
  eeur: { latitude: 52.2, longitude: 21 },
  apac: { latitude: 22.3, longitude: 114.2 },
  "apac-ne": { latitude: 35.7, longitude: 139.7 },
  "apac-se": { latitude: 1.4, longitude: 103.8 },
  oc: { latitude: -33.9, longitude: 151.2 },
  afr: { latitude: -26.2, longitude: 28 },
  me: { latitude: 25.2, longitude: 55.3 },
} as const satisfies Readonly<Record<string, GeoLocation>>;

export type Region = keyof typeof locations;

/** All regions, in no special order; never empty. */
export const regions = Object.keys(locations) as [Region, ...Region[]];

/** Whether `name` is a location hint of the platform. */
export function isRegion(name: string): name is Region {
  return Object.hasOwn(locations, name);
}

/** The jurisdictions that Durable Objects can be restricted to, each with its regions. */
export const regionsByJurisdiction = {
  eu: ["weur", "eeur"],
  us: ["wnam", "enam"],
} as const satisfies Readonly<Record<string, readonly Region[]>>;

export type Jurisdiction = keyof typeof regionsByJurisdiction;

export const isJurisdiction = (name: string): name is Jurisdiction =>
  Object.hasOwn(regionsByJurisdiction, name);

const radians = (degrees: number): number => (degrees * Math.PI) / 180;

/**
 * How far a region is from a location, as half of their central angle (the haversine formula). Unknown
 * regions are the farthest.
 */
export function distance(region: string, from: GeoLocation): number {
  if (!isRegion(region)) return Number.POSITIVE_INFINITY;
  const to = locations[region];
  const latitude = Math.sin(radians(from.latitude - to.latitude) / 2) ** 2;
  const longitude = Math.sin(radians(from.longitude - to.longitude) / 2) ** 2;
  const haversine = latitude + Math.cos(radians(to.latitude)) * Math.cos(radians(from.latitude)) * longitude;
  return Math.asin(Math.sqrt(Math.min(1, haversine)));
}

/** Like `distance`, between two regions. */
export const distanceBetween = (region: string, other: string): number =>
  isRegion(other) ? distance(region, locations[other]) : Number.POSITIVE_INFINITY;

/** The nearest other region. If `region` is in a jurisdiction, the result is in the same one. */
export function nearestOtherRegion(region: string): string {
  if (!isRegion(region)) return region;
  const far = (other: Region): number => distance(other, locations[region]);
  return regions.toSorted((a, b) => far(a) - far(b))[1] ?? region;
}
