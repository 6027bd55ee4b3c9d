// Refuses a change of settings that would discard stored data, unless the request says so.

import { describeDiscard } from '@tsq/admin/merging'
import type { SettingsChange } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import { lossesOf, namesLimit } from '../../declare/discarding.ts'
import type { AdminHost } from '../params.ts'
import { readersOf } from '../spec/parameter.ts'
import { discardConsent, inCluster } from '../spec/parameters.ts'
import { mayRead } from './filter-changes.ts'

const params = readersOf({ optional: { ...discardConsent, ...inCluster } })

/**
 * Undefined, and no promise, if there is nothing to count.
 *
 * @param change validated.
 * @throws {HttpError} 409 `WOULD_DISCARD`
 */
export function checkDiscards(
  nsqd: AdminHost,
  request: HttpRequest,
  name: TopicName,
  change: SettingsChange,
): Promise<void> | undefined {
  if (params.discard(request) || !namesLimit(change)) return undefined
  const topic = nsqd.broker.find(name)
  // The change itself is refused then.
  if (topic?.settings.refuses(change.topic) === true) return undefined
  const isShared = reachesOthers(nsqd, request, name, change)
  if (topic === undefined && !isShared) return undefined
  const proposal = {
    topic: name,
    change,
    isShared,
    mayRead: (channel: string) => mayRead(request, name, channel),
  }
  return lossesOf(nsqd, proposal).then((losses) => {
    if (losses.length === 0) return
    const effects = losses.map((loss) => `${loss.setting} ${describeDiscard(loss)}`).join('; ')
    const detail = `nothing was changed, because ${effects}. To accept that, add discard=true (tsq: --yes)`
    throw new HttpError(409, 'WOULD_DISCARD', {}, detail)
  })
}

/** Whether `changeTopic` writes the change to the catalog. */
function reachesOthers(
  { replication }: AdminHost,
  request: HttpRequest,
  name: TopicName,
  { topic: values }: SettingsChange,
): boolean {
  if (replication === undefined) return false
  if (replication.coordinator?.catalog.get(name)?.layout !== undefined || values['partitions'])
    return true
  const wantsCluster = params.cluster(request)
  if (values['durability'] === 'replicated') return wantsCluster !== false
  return wantsCluster === true && replication.isReplicated(name)
}
