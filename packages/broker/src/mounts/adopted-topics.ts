import type { TopicName } from '@tsq/protocol'

import type { Broker } from '../broker.ts'
import { PublishFailure } from '../log/outcomes.ts'
import type { Replicator } from '../log/replicator.ts'
import { TimeSlicer } from '../time/time-slicer.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicPart } from '../topic/part.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { TopicFolders } from '../storage/topic-folders.ts'
import { MountedDataPath } from './mounted-data-path.ts'

/** How often to check whether all messages are settled. */
const CHECK_INTERVAL_MS = 1_000

/** The local copy of a failed node's topics. */
export interface AdoptedTopicsOptions {
  /** Contains the `topics` folder. */
  readonly dataPath: string
  /** The id of the node that wrote them. */
  readonly nodeId: number
  /** Undefined if they are not replicated. */
  readonly replicator?: Replicator | undefined
  /** Whether the failed node applied the cluster's catalog. Early releases do not. */
  readonly hasFollowedCatalog?: boolean
}

/** The topics of a failed node, served alongside the broker's own until all their messages are settled. They accept no publishes. */
export class AdoptedTopics extends MountedDataPath {
  readonly kind = 'adopted'
  readonly nodeId: number
  readonly replicator: Replicator | undefined
  readonly refusal = new PublishFailure('other', 'adopted topics take no publishes')
  readonly ownRefusal = this.refusal
  readonly #opened = Promise.withResolvers<void>()
  /** Resolves once all topics are open, or when this is closed. */
  readonly opened = this.#opened.promise
  /** Called once, when all messages are settled. */
  onSettled: (() => void) | undefined
  readonly #store: TopicFolders
  readonly #hasFollowedCatalog: boolean
  readonly #slicer = TimeSlicer.paced(this.clock)
  #cancelTimer: (() => void) | undefined
  #closing: Promise<void> | undefined

  /**
   * Opens the topics, a few at a time, and serves them. Creates the broker's own topics and channels where they are
   * missing. A topic that cannot be opened or created is retried every 10 s.
   *
   * @throws file system errors.
   */
  constructor(own: Broker, given: AdoptedTopicsOptions) {
    super(own, 'ADOPTED')
    const { dataPath, nodeId, replicator, hasFollowedCatalog = false } = given
    this.#hasFollowedCatalog = hasFollowedCatalog
    this.nodeId = nodeId
    this.replicator = replicator
    const { openFiles, options } = own.logContext
    const sync = options.ackAfter === 'fsync' || replicator !== undefined
    this.#store = new TopicFolders(openFiles.files, dataPath, sync)
    for (const folder of this.#store.open((text) => this.logger.error(text))) {
      this.folders.set(folder.name, folder)
    }
    own.mounts.add(this)
    this.#slicer.start(
      this.#openAll(),
      () => this.#allTried(),
      (error) => {
        if (!this.isUnmounted) this.onDefect(error)
      },
    )
  }

  get topics(): readonly TopicPart[] {
    return this.parts
  }

  deadTopic(name: TopicName): TopicPart {
    return this.own.deadTopic(name)
  }

  recordTopic(name: TopicName, idPrefix: number, hasResults: boolean): TopicPart | undefined {
    return this.own.recordTopic(name, idPrefix, hasResults)
  }

  /** Opens the topics one step at a time, since there may be thousands. */
  *#openAll(): Steps<void> {
    for (const [name, folder] of this.folders) {
      const serve = (): void => this.#serve(folder)
      const error = this.logContext.retryQueue.attempt(`serve topic ${name}`, serve)
      if (error)
        this.logger.error(`TOPIC(${name}): not served yet, will retry - ${error.message}`, {
          about: 'disk',
        })
      yield
    }
  }

  #allTried(): void {
    this.#checkLater()
    this.#resolveIfOpen()
  }

  #serve(folder: TopicFolder): void {
    // It may have been deleted in the meantime.
    if (this.folders.get(folder.name) !== folder) return
    const topic = this.find(folder.name) ?? this.openPart(folder)
    this.#resolveIfOpen()
    this.#join(topic)
  }

  #join(topic: TopicPart): void {
    const { own } = this
    if (own.catalog?.catchUp(topic, this.#hasFollowedCatalog) === 'deleted') {
      this.delete(topic.name)
      return
    }
    const isNew = own.find(topic.name) === undefined
    const target = own.topic(topic.name)
    target.addPart(topic, isNew && target.own.catalogVersion === undefined)
  }

  #resolveIfOpen(): void {
    if (this.openParts.size === this.folders.size) this.#opened.resolve()
  }

  /** The pending messages of the open topics, counted once per channel. */
  get unsettled(): number {
    let count = 0
    for (const topic of this.openParts.values()) count += unsettledIn(topic)
    return count
  }

  #checkLater(): void {
    this.#cancelTimer = this.clock.after(CHECK_INTERVAL_MS, () => {
      this.#rejoin()
      if (this.#isSettled()) this.onSettled?.()
      else this.#checkLater()
    })
  }

  #isSettled(): boolean {
    if (this.openParts.size < this.folders.size) return false
    // The adopted data is deleted next, so the successors of its moved messages must be durable.
    // Its schedules wait there until the topic is partitioned.
    for (const topic of this.openParts.values())
      if (unsettledIn(topic) + (topic.schedules?.count ?? 0) > 0 || !topic.moves.isEmpty)
        return false
    return true
  }

  /** The broker's own topics may have been closed and reopened as new objects. */
  #rejoin(): void {
    for (const topic of this.openParts.values()) {
      if (this.own.find(topic.name) !== undefined && !this.isJoined(topic)) this.#join(topic)
    }
  }

  delete(name: string): void {
    const folder = this.forget(name)
    if (folder === undefined) return
    this.#resolveIfOpen()
    const remove = (): void => this.#store.remove(folder)
    const error = this.logContext.retryQueue.attempt(`remove topic ${name}`, remove)
    if (error === undefined) return
    this.logger.error(`TOPIC(${name}): failed to remove its files, will retry - ${error.message}`, {
      about: 'disk',
    })
  }

  /** Detaches the topics from their subscribers, then persists their state. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.unmount()
    this.#slicer.stop()
    this.#cancelTimer?.()
    this.#opened.resolve()
    for (const topic of this.openParts.values()) {
      try {
        await topic.close()
      } catch (error) {
        this.onDefect(error)
      }
      topic.exit()
    }
  }
}

function unsettledIn(topic: TopicPart): number {
  let count = topic.stats().depth
  for (const channel of topic.channels.values()) {
    const { depth, inFlightCount, deferredCount } = channel.depth.stats()
    count += depth + inFlightCount + deferredCount
  }
  return count
}
