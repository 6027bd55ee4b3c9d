// Parsers and formatters for values that users type. Pure functions without Node APIs: browsers import
// them from `@tsq/protocol/values`. Every parser returns undefined for invalid input.

export {
  addressParts,
  type AddressUse,
  isPlainScheme,
  listedAddresses,
  LOOKUPD_HTTP,
  LOOKUPD_TCP,
  NSQD_HTTP,
  NSQD_TCP,
  readAddress,
  type ReadAddress,
  shownAddress,
  socketPathIn,
  splitAddresses,
} from './address.ts'
export { formatDuration, parseDuration } from './duration.ts'
export { filterWarnings, headerWarning, pointerMeantBy, pointerWarning } from './filter-warnings.ts'
export type { ValueKind } from './kind.ts'
export { isLosslessNumber, isSameNumber, LosslessNumber } from './lossless-number.ts'
export { editDistance, nearest, suggestion } from './nearest.ts'
export { parseBoolean, parseCount, parseInteger, parseNumber } from './scalars.ts'
export { formatSize, parseSize } from './size.ts'
export { formatTime, lacksZone, parseTime, withLocalZone, zoneWarning } from './time.ts'
export { typographyHint } from './typography.ts'
export { whereWarnings } from './where.ts'
