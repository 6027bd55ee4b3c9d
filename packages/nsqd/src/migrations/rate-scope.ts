import {
  ASSUMED_SCOPE,
  type ChannelMigration,
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  isOfQueue,
} from '@tsq/broker'
import { isEphemeralName } from '@tsq/protocol'

import { WHOLE_QUEUE } from '../declare/implied.ts'

/**
 * Declares `rate_scope` for a queue that was stored without one. A rate that it has holds for each
 * node, and must keep that meaning. A queue without a rate gets the default of every queue.
 */
export const rateScope: ChannelMigration = ({ name, own, ofTopic, configured }) => {
  if (!(DECLARED in own) || 'rate_scope' in own || isEphemeralName(name)) return {}
  const declared = decodeDeclared(own[DECLARED])
  // An operator has unset it.
  if ('rate_scope' in declared) return {}
  // An operator's `rate=0` may hide a declared rate for a while.
  const hasRate = Boolean({ ...configured, ...ofTopic, ...own }['rate'] || declared['rate'])
  // An operator's values can hide a queue's defaults, so a rate is kept wherever there may be a queue.
  if (!isOfQueue(declared) && !(hasRate && 'track_ids' in ofTopic)) return {}
  const scope = hasRate ? { rate_scope: 'node' } : WHOLE_QUEUE
  // When one log becomes several partitions, keeping the rate takes the other scope.
  const mark = hasRate ? { [ASSUMED_SCOPE]: 'node' } : {}
  return { ...scope, [DECLARED]: encodeDeclared({ ...declared, ...scope, ...mark }) }
}
