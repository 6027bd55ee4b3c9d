import type { TopicName } from '@tsq/protocol'

import { isKeptTopic } from '../base/dead-letter-names.ts'
import type { Broker } from '../broker.ts'
import { PublishFailure } from '../log/outcomes.ts'
import type { Replicator } from '../log/replicator.ts'
import { TimeSlicer } from '../time/time-slicer.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicPart } from '../topic/part.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { TopicFolders } from '../storage/topic-folders.ts'
import { MountedDataPath } from './mounted-data-path.ts'

/** How often to check whether all messages have moved. */
const CHECK_INTERVAL_MS = 1_000

/** The local copy of a node's stream. */
export interface RestoredTopicsOptions {
  /** Contains the `topics` folder. */
  readonly dataPath: string
  /** The id of the node that wrote them. */
  readonly nodeId: number
  /** Undefined if they are not replicated. */
  readonly replicator?: Replicator | undefined
  /** Whether their node applied the cluster's catalog. Early releases do not. */
  readonly hasFollowedCatalog?: boolean
}

/**
 * The logs from the stream of a node that is gone. They deliver nothing and take nothing: they are
 * open only so that they can be copied into shards.
 */
export class RestoredTopics extends MountedDataPath {
  readonly kind = 'restored'
  readonly nodeId: number
  readonly replicator: Replicator | undefined
  readonly refusal = new PublishFailure('other', 'restored topics take no publishes')
  readonly ownRefusal = this.refusal
  readonly #opened = Promise.withResolvers<void>()
  /** Resolves once all topics are open, or when this is closed. */
  readonly opened = this.#opened.promise
  /** Called once, when no log has messages left. */
  onSettled: (() => void) | undefined
  readonly #store: TopicFolders
  readonly #hasFollowedCatalog: boolean
  readonly #slicer = TimeSlicer.paced(this.clock)
  #cancelTimer: (() => void) | undefined
  #closing: Promise<void> | undefined

  /**
   * Opens the topics, a few at a time. Creates the broker's own topics and channels where they are
   * missing. A topic that cannot be opened or created is retried every 10 s.
   *
   * @throws file system errors.
   */
  constructor(own: Broker, given: RestoredTopicsOptions) {
    super(own, 'RESTORED')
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

  /** No lease ends here, because no worker could have renewed it. */
  isUnopened(): boolean {
    return true
  }

  deadTopic(): never {
    throw this.refusal
  }

  recordTopic(): undefined {
    return undefined
  }

  /** Opens the topics one step at a time, since there may be thousands. */
  *#openAll(): Steps<void> {
    for (const [name, folder] of this.folders) {
      const open = (): void => this.#open(folder)
      const error = this.logContext.retryQueue.attempt(`open topic ${name}`, open)
      if (error)
        this.logger.error(`TOPIC(${name}): not open yet, will retry - ${error.message}`, {
          about: 'disk',
        })
      yield
    }
  }

  #allTried(): void {
    this.#checkLater()
    this.#resolveIfOpen()
  }

  #open(folder: TopicFolder): void {
    // It may have been deleted in the meantime.
    if (this.folders.get(folder.name) !== folder) return
    const topic = this.find(folder.name) ?? this.openPart(folder)
    this.#resolveIfOpen()
    this.update(topic.name)
    this.#introduce(topic)
  }

  /** Applies a topic's entry in the catalog to its log here. */
  update(name: TopicName): void {
    const part = this.find(name)
    if (part && this.own.catalog?.catchUp(part, this.#hasFollowedCatalog) === 'deleted')
      this.delete(name)
  }

  /** Gives the broker the log's topic and channels, which the topic's partition takes from there. */
  #introduce(part: TopicPart): void {
    if (part.isExiting) return
    const { own } = this
    const isNew = own.find(part.name) === undefined
    const topic = own.topic(part.name)
    topic.takeConfiguration(part, isNew && topic.own.catalogVersion === undefined)
    // This node may have other patterns than the one that wrote the log.
    if (!isKeptTopic(part.name)) own.replicated.raise(topic)
  }

  #resolveIfOpen(): void {
    if (this.openParts.size === this.folders.size) this.#opened.resolve()
  }

  #checkLater(): void {
    this.#cancelTimer = this.clock.after(CHECK_INTERVAL_MS, () => {
      if (this.#isSettled()) this.onSettled?.()
      else this.#checkLater()
    })
  }

  #isSettled(): boolean {
    if (this.openParts.size < this.folders.size) return false
    for (const topic of this.openParts.values())
      if (unsettledIn(topic) + (topic.schedules?.count ?? 0) > 0 || topic.conversion !== undefined)
        return false
    return true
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

  /** Persists the topics' state. */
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
