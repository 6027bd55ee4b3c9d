import type { FunctionDefinition } from '@tsq/expression'

const EARTH_RADIUS_KM = 6_371
const UNITS: ReadonlyMap<string, number> = new Map([
  ['km', 1],
  ['K', 1],
  ['M', 1 / 1.609344],
  ['N', 1 / 1.852],
])

/** `dist(lat1, lng1, lat2, lng2, unit)`: the great-circle distance in km, miles `M` or nautical miles `N`. */
export const distance: FunctionDefinition = {
  takes: ['number', 'number', 'number', 'number', 'text'],
  required: 4,
  run: (lat1: number, lng1: number, lat2: number, lng2: number, unit = 'km') => {
    const [from, to] = [radians(lat1), radians(lat2)]
    const north = Math.sin((to - from) / 2) ** 2
    const east = Math.sin(radians(lng2 - lng1) / 2) ** 2
    const part = Math.min(1, north + Math.cos(from) * Math.cos(to) * east)
    return 2 * EARTH_RADIUS_KM * Math.asin(Math.sqrt(part)) * (UNITS.get(unit) ?? Number.NaN)
  },
  refuse: (given) => {
    const unit = given[4]?.constant
    if (unit === undefined || UNITS.has(String(unit))) return undefined
    return { reason: `unknown unit ${unit} for dist`, hint: 'units are "km", "M" and "N"' }
  },
}

function radians(degrees: number): number {
  return (degrees * Math.PI) / 180
}
