import {
  type ChannelMigration,
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  SETTINGS,
} from '@tsq/broker'

import { namesIn } from '../schedules/declared/values.ts'
import { HIGHEST, HIGHEST_BY_NAME, SCHEDULES, withVersion } from '../declare/versions.ts'

/**
 * Converts one version for a whole declaration into a version for each name. What that version stated
 * is unknown, so it counts for everything that has a declared value.
 */
export const declarationVersion: ChannelMigration = ({ own, ofTopic }) => {
  const declared = decodeDeclared(own[DECLARED])
  const version = Number(declared[HIGHEST] ?? 0)
  if (version === 0 || version === declared[HIGHEST_BY_NAME]) return {}
  const all = { ...decodeDeclared(ofTopic[DECLARED]), ...declared }
  const names = SETTINGS.map(({ name }) => name).filter((name) => name in all)
  if (namesIn(declared).length > 0) names.push(SCHEDULES)
  return { [DECLARED]: encodeDeclared(withVersion(declared, names, version)) }
}
