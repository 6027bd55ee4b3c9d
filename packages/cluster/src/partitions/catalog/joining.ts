// A node that has run without replication brings its queues into the catalog when it first joins.
// Otherwise an application would declare them on the new nodes, which know neither their pauses nor
// an operator's settings, and that declaration would then replace the settings here too.

import {
  type Broker,
  type ClosedTopic,
  DECLARED,
  decodeDeclared,
  splitDeclared,
  TopicSettings,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { Catalog } from './catalog.ts'
import {
  applyChange,
  beginChange,
  type LocalScope,
  type LocalTopic,
  setOutside,
} from './changes.ts'
import { channelIn, fixedSettings, settingsOf, type TopicEntry, widthOf } from './entry.ts'

/** With a node id, it stands in `TopicEntry.outside` until the topic has a partition. */
const JOINING = 'joining:'

/**
 * The ids of the nodes that have brought a topic without partitions along. Such a node is not
 * announced until it has opened its logs, which takes seconds for a large backlog.
 */
export function joiningNodes(entry: TopicEntry | undefined): number[] {
  const names = entry?.outside?.filter((one) => one.startsWith(JOINING)) ?? []
  return names.map((one) => Number(one.slice(JOINING.length)))
}

/** Call before the replicated topics are opened. It can be repeated. @throws errors of NATS or the disk. */
export async function shareQueues(broker: Broker, catalog: Catalog): Promise<void> {
  for (const closed of broker.replicated.closedTopics()) {
    const { name, epoch, state, isStateLost } = closed.folder
    const queue = state.catalogVersion === undefined && !isStateLost && queueIn(broker, closed)
    if (!queue) continue
    await catalog.update(name, (entry) => {
      if (entry.deleted !== undefined) return false
      if (!beginChange(entry, broker.clock.wallMs(), `join-${broker.nodeId}-${epoch}`)) return false
      share(entry, undefined, queue)
      if (entry.layout === undefined)
        setOutside(entry, [...(entry.outside ?? []), `${JOINING}${broker.nodeId}`])
      for (const channel of queue.channels) {
        const known = entry.channels.find((one) => one.name === channel.name)
        if (known?.deleted === undefined) share(entry, channel.name, channel)
      }
      return true
    })
  }
}

/** Undefined unless an application has declared the topic. */
function queueIn({ topicRules }: Broker, closed: ClosedTopic): LocalTopic | undefined {
  const { folder } = closed
  const settings = new TopicSettings(folder.name, topicRules, folder.readSettings())
  const { own, channels } = settings.view()
  const isDeclared = [own, ...Object.values(channels)].some((one) => DECLARED in one)
  if (!isDeclared || settings.isDamaged || settings.isPartitioned) return undefined
  return describeClosed(closed, settings)
}

/** The overrides, channels and pauses of a topic that is not open. */
export function describeClosed(closed: ClosedTopic, settings: TopicSettings): LocalTopic {
  const { own, channels } = settings.view()
  return {
    settings: own,
    isPaused: closed.folder.state.isPaused,
    channels: closed.channels().map(({ name, isPaused }) => ({
      name: name as ChannelName,
      settings: channels[name] ?? {},
      isPaused,
    })),
  }
}

/** The cluster's values stay, except that what an operator has set or removed here replaces a declared value. */
function share(entry: TopicEntry, channel: ChannelName | undefined, local: LocalScope): void {
  const scope = channel === undefined ? entry : channelIn(entry, channel)
  const current = scope === undefined ? {} : settingsOf(scope)
  const [declared, byOperator] = splitDeclared(current)
  const offered = DECLARED in current ? splitDeclared(local.settings)[1] : local.settings
  const declaredHere = decodeDeclared(local.settings[DECLARED])
  const removed = Object.keys(declared)
    .filter((name) => declaredHere[name] === declared[name] && !(name in local.settings))
    .map((name) => [name, null] as const)
  const values = [...Object.entries(offered), ...removed].filter(
    ([name]) => !(name in byOperator) && !fixedSettings(widthOf(entry.layout)).includes(name),
  )
  applyChange(entry, { kind: 'set', channel, values: Object.fromEntries(values) })
  if (local.isPaused) applyChange(entry, { kind: 'pause', channel, paused: true })
}
