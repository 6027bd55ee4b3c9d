// The first setting of `partitions` keeps every pause and setting of the topic's nodes, but cannot ask
// a node that is down. That node adds its own when it starts. It does so before it opens the topic,
// because opening replaces them with the catalog's.

import { type Broker, DECLARED, type Logger, TopicSettings } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { Catalog } from './catalog.ts'
import { applyChange, beginChange, type Change, type LocalScope, NEVER_SET } from './changes.ts'
import { channelIn, fixedSettings, type TopicEntry, widthOf } from './entry.ts'
import { describeClosed } from './joining.ts'

/** What a node has, and the entry of a partitioned topic lacks. */
interface Missing {
  readonly changes: Change[]
  /** For the log, the values in {@link changes}. */
  readonly kept: string[]
  /** Likewise, those that the topic's partitions have fixed. */
  readonly refused: string[]
}

/** Call before the replicated topics are opened. It can be repeated. @throws errors of NATS or the disk. */
export async function shareMissedValues(
  broker: Broker,
  catalog: Catalog,
  logger: Logger,
): Promise<void> {
  for (const closed of broker.replicated.closedTopics()) {
    const { folder } = closed
    const { name, state } = folder
    const applied = state.catalogVersion ?? 0
    const known = catalog.get(name)
    if (known?.layout === undefined || known.version <= applied || folder.isStateLost) continue
    const settings = new TopicSettings(name, broker.topicRules, folder.readSettings())
    if (settings.isDamaged || settings.isPartitioned) continue
    const local = describeClosed(closed, settings)
    let missing = nothing()
    await catalog.update(name, (entry) => {
      missing = nothing()
      if (entry.layout === undefined || (entry.deleted ?? 0) > applied) return false
      collect(missing, entry, applied, local)
      for (const channel of local.channels) collect(missing, entry, applied, channel, channel.name)
      beginChange(entry, broker.clock.wallMs())
      for (const change of missing.changes) applyChange(entry, change)
      return missing.changes.length > 0
    })
    const cause = `topic ${name} was partitioned while this node was down`
    if (missing.kept.length > 0)
      logger.warn(`${cause}; all nodes now get what only it had: ${missing.kept.join(', ')}`)
    if (missing.refused.length > 0)
      logger.warn(`${cause}, so the node gives up its ${missing.refused.join(', ')}`)
  }
}

function nothing(): Missing {
  return { changes: [], kept: [], refused: [] }
}

/**
 * Adds the values of a topic or channel, except where the catalog has one that the node has not seen.
 *
 * @param applied the last version of the entry that the node has applied.
 */
function collect(
  { changes, kept, refused }: Missing,
  entry: TopicEntry,
  applied: number,
  local: LocalScope,
  channel?: ChannelName,
): void {
  const scope = channel === undefined ? entry : channelIn(entry, channel)
  // A channel that the entry lacks is added whole once the topic is open, unless it was deleted.
  if (scope === undefined || (scope.deleted ?? 0) > applied) return
  const where = channel === undefined ? '' : ` in channel ${channel}`
  for (const [name, value] of Object.entries(local.settings)) {
    const shared = scope.settings[name]
    if (name === DECLARED || shared?.value === value) continue
    const text = `${name}=${value}${where}`
    if (fixedSettings(widthOf(entry.layout)).includes(name)) {
      refused.push(text)
    } else if ((shared?.version ?? 0) <= applied) {
      changes.push({ kind: 'set', channel, values: { [name]: value } })
      kept.push(text)
    }
  }
  const { value: isPaused = false, version = 0 } = scope.paused ?? {}
  if (!local.isPaused || isPaused || version > Math.max(applied, NEVER_SET)) return
  changes.push({ kind: 'pause', channel, paused: true })
  kept.push(`a pause${where}`)
}
