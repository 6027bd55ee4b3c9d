import path from 'node:path'

import type { Broker, Channel, Topic, TopicWatcher } from '@tsq/broker'
import { listOf, type Replication } from '@tsq/cluster'
import type { HttpClient } from '@tsq/daemon'

import type { Lookupds } from '../lookup/lookupds.ts'
import type { NsqdOptions } from '../options/options.ts'
import { CatchUp } from './catch-up.ts'
import { RESTORED_MARKER, RestoredChannels } from './restored-channels.ts'
import { SharedNames } from './shared-names.ts'
import { overHttp, overNats, type Source } from './sources.ts'

export interface SharedTopicsContext {
  readonly options: NsqdOptions
  readonly broker: Broker
  readonly replication: Replication | undefined
  readonly lookupds: Lookupds
  /** Undefined if this node requires credentials, and so trusts no node that discovery lists. */
  readonly peerClient: HttpClient | undefined
  /** Gets every event too. */
  readonly next: TopicWatcher
}

/** Keeps the names that were created for all nodes, and asks the other nodes for theirs at the start. */
export class SharedTopics implements TopicWatcher {
  readonly names: SharedNames
  readonly #broker: Broker
  readonly #next: TopicWatcher
  readonly #catchUp: CatchUp | undefined
  /** Defined at the first start after a restore. */
  readonly #marker: string | undefined
  readonly #closing = new AbortController()

  /** Call before the topics can take a publish. @throws what the file system reports. */
  constructor(context: SharedTopicsContext) {
    const { options, broker, lookupds } = context
    const { clock, logger } = broker
    const { files } = broker.logContext.openFiles
    this.#broker = broker
    this.#next = context.next
    const find = (name: string): Topic | undefined => broker.find(name)
    this.names = new SharedNames(options.dataPath, { files, clock, logger, find })
    const marker = path.join(options.dataPath, RESTORED_MARKER)
    const isRestored = lookupds.hasDiscovery && files.readWhole(marker) !== undefined
    this.#marker = isRestored ? marker : undefined
    const source = sourceFor(context)
    if (source === undefined && !isRestored) return
    const restored = new RestoredChannels({
      query: (signal, isRepeated) => lookupds.liveChannels(signal, isRepeated),
      foreignChannels: lookupds.foreignChannels,
      ask: (node, topic) => lookupds.settingsOn(node, topic),
    })
    this.#catchUp = new CatchUp({
      broker,
      names: this.names,
      source,
      restored: isRestored ? restored : undefined,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
      signal: this.#closing.signal,
    })
  }

  /** Call once the node has joined discovery. */
  start(): void {
    const { logContext, logger } = this.#broker
    this.#catchUp
      ?.run()
      .then(() => {
        if (this.#marker === undefined || this.#closing.signal.aborted) return undefined
        return logContext.openFiles.files.remove(this.#marker)
      })
      .catch(({ message }: Error) => {
        logger.error(`failed to create the topics and channels that other nodes have - ${message}`)
      })
  }

  stopAsking(): void {
    this.#closing.abort(new Error('nsqd is shutting down'))
  }

  topicCreated(topic: Topic, isReopened = false): void {
    // A restored topic may have had any channel since its backup, so it asks for channels as a new topic does.
    this.#next.topicCreated(topic, isReopened && this.#marker === undefined)
  }

  topicDeleted(topic: Topic): void {
    this.names.topicDeleted(topic)
    this.#next.topicDeleted(topic)
  }

  channelCreated(topic: Topic, channel: Channel): void {
    this.#next.channelCreated(topic, channel)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    this.names.channelDeleted(topic, channel)
    this.#catchUp?.channelDeleted(topic, channel.name)
    this.#next.channelDeleted(topic, channel)
  }
}

function sourceFor(context: SharedTopicsContext): Source | undefined {
  const { options, broker, replication, lookupds, peerClient } = context
  if (replication !== undefined && listOf(options.replicatedTopics).includes('*')) return undefined
  if (peerClient !== undefined && lookupds.hasDiscovery) return overHttp(lookupds, peerClient)
  return replication && overNats(replication, broker.clock, options.httpClientRequestTimeoutMs)
}
