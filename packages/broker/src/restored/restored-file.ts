// `topics/.restored` marks a data path that `tsq restore` has created.

import { decodeChecked, encodeChecked } from '../json/checked-json.ts'

/** Relative to the data path. */
export const RESTORED_FILE = 'topics/.restored'

/**
 * The restored topics, each with the version that its catalog entry had when the restored node first read the catalog. That is `null`
 * until then.
 */
export type RestoredVersions = ReadonlyMap<string, number | null>

export function encodeRestored(versions: RestoredVersions): Buffer {
  return encodeChecked({ topics: [...versions] })
}

/** Undefined if the file is damaged. */
export function decodeRestored(content: Buffer): RestoredVersions | undefined {
  const { topics } = (decodeChecked(content) ?? {}) as { topics?: [string, number | null][] }
  return Array.isArray(topics) && topics.every(Array.isArray) ? new Map(topics) : undefined
}
