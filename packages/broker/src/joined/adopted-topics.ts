import type { TopicName } from '@tsq/protocol'

import type { Alarms } from '../alarms.ts'
import type { Broker } from '../broker.ts'
import type { ChannelLimits } from '../channel/host.ts'
import { Checkpointer } from '../checkpoint/checkpointer.ts'
import type { Clock } from '../clock.ts'
import type { Compactor } from '../compaction/compactor.ts'
import type { Copies } from '../copies.ts'
import type { LogContext } from '../log/context.ts'
import { Leftovers } from '../log/disk/leftovers.ts'
import type { TopicRules } from '../settings/rules.ts'
import { TopicPart } from '../topic/part.ts'
import type { PartHost } from '../topic/part-host.ts'
import { type TopicFolder, TopicFolders } from '../topic-folder.ts'
import type { Turn } from '../turn.ts'

/** Topics are opened for about this long, then the event loop gets a pause: there may be thousands. */
const STRETCH_MS = 4
const PAUSE_MS = 10
/** How often it is looked whether anything is still owed. */
const LOOK_MS = 1_000

/** Where the topics of a dead node are. */
export interface AdoptedPlace {
  /** Has them in its folder `topics`. */
  readonly dataPath: string
  /** That of the node which wrote them. */
  readonly nodeId: number
  /** Undefined if they are not copied to somewhere else. */
  readonly copies?: Copies | undefined
}

/**
 * Topics that a dead node left behind, served beside the own ones of a broker until nothing of them is owed. They take
 * no publishes, and share the broker's memory, open files, timers and turn.
 */
export class AdoptedTopics implements PartHost {
  readonly clock: Clock
  readonly random: () => number
  readonly turn: Turn
  readonly alarms: Alarms
  readonly checkpointer: Checkpointer
  readonly compactor: Compactor
  readonly logContext: LogContext
  readonly channelLimits: ChannelLimits
  readonly topicRules: TopicRules
  readonly nodeId: number
  readonly copies: Copies | undefined
  readonly refusal = 'adopted topics take no publishes'
  readonly ownRefusal = this.refusal
  readonly isAdopting = true
  /** Resolves once all topics are open, or when this is closed. */
  readonly opened: Promise<void>
  /** Called once, when nothing is owed any more. */
  onSettled: (() => void) | undefined
  readonly #own: Broker
  readonly #place: TopicFolders
  /** Of all topics, by name. */
  readonly #folders = new Map<string, TopicFolder>()
  /** Those that are open. */
  readonly #topics = new Map<string, TopicPart>()
  #cancelTimer: (() => void) | undefined
  #resolveOpened = (): void => undefined
  #isStopping = false
  #closing: Promise<void> | undefined

  /**
   * Opens the topics, a few at a time, and serves them. Own topics and channels that are missing are created. A topic
   * that the disk does not let be opened now, or that cannot be created, is tried again every 10 s.
   *
   * @throws what the file system reports.
   */
  constructor(own: Broker, { dataPath, nodeId, copies }: AdoptedPlace) {
    this.#own = own
    this.clock = own.clock
    this.random = own.random
    this.turn = own.turn
    this.alarms = own.alarms
    this.compactor = own.compactor
    this.channelLimits = own.channelLimits
    this.topicRules = own.topicRules
    // Those of the broker go by names of topics, which may be the same here.
    this.logContext = { ...own.logContext, leftovers: new Leftovers(own.clock) }
    this.nodeId = nodeId
    this.copies = copies
    this.checkpointer = new Checkpointer(own.clock, (error) => own.onDefect(error))
    const { openFiles, options } = own.logContext
    const sync = options.ackAfter === 'fsync' || copies !== undefined
    this.#place = new TopicFolders(openFiles.files, dataPath, sync)
    for (const folder of this.#place.open((text) => this.note('error', text))) {
      this.#folders.set(folder.name, folder)
    }
    own.adopted.add(this)
    this.opened = new Promise((resolve) => (this.#resolveOpened = resolve))
    this.#openFrom(this.#folders.values())
  }

  get isStopping(): boolean {
    return this.#isStopping || this.#own.isStopping
  }

  deadTopic(name: TopicName): TopicPart {
    return this.#own.deadTopic(name)
  }

  /** Those that are open. */
  get topics(): readonly TopicPart[] {
    return [...this.#topics.values()]
  }

  #openFrom(folders: Iterator<TopicFolder>): void {
    const start = this.clock.now()
    while (this.clock.now() - start <= STRETCH_MS) {
      const next = folders.next()
      if (next.done === true) {
        this.#lookLater()
        this.#noteOpened()
        return
      }
      const { name } = next.value
      const serve = (): void => this.#serve(next.value)
      const error = this.logContext.leftovers.attempt(`serve topic ${name}`, serve)
      if (error === undefined) continue
      this.note('error', `TOPIC(${name}): not served yet, will try again - ${error.message}`)
    }
    this.#cancelTimer = this.clock.after(PAUSE_MS, () => this.#openFrom(folders))
  }

  #serve(folder: TopicFolder): void {
    const { name, epoch } = folder
    // It may have been deleted in the meantime.
    if (this.#folders.get(name) !== folder) return
    const topic = this.#topics.get(name) ?? new TopicPart(name, this, folder, epoch, 0)
    this.#topics.set(name, topic)
    this.#noteOpened()
    const isNew = this.#own.find(name) === undefined
    this.#own.topic(name).addPart(topic, isNew)
  }

  #noteOpened(): void {
    if (this.#topics.size === this.#folders.size) this.#resolveOpened()
  }

  /** Messages still owed by the topics that are open, counted once for each channel. */
  get unsettled(): number {
    let count = 0
    for (const topic of this.#topics.values()) count += unsettledIn(topic)
    return count
  }

  #lookLater(): void {
    this.#cancelTimer = this.clock.after(LOOK_MS, () => {
      this.#joinAgain()
      if (this.#owesNothing()) this.onSettled?.()
      else this.#lookLater()
    })
  }

  #owesNothing(): boolean {
    if (this.#topics.size < this.#folders.size) return false
    for (const topic of this.#topics.values()) if (unsettledIn(topic) > 0) return false
    return true
  }

  /** Own topics may have been closed, and opened again as others. */
  #joinAgain(): void {
    for (const topic of this.#topics.values()) {
      const own = this.#own.find(topic.name)
      if (own?.parts.includes(topic) === false) own.addPart(topic, false)
    }
  }

  /** The own topic of this name is deleted. */
  delete(name: string): void {
    const folder = this.#folders.get(name)
    if (folder === undefined) return
    const topic = this.#topics.get(name)
    this.#folders.delete(name)
    this.#topics.delete(name)
    this.#noteOpened()
    for (const channel of topic?.channels.values() ?? []) this.checkpointer.drop(channel)
    topic?.exit()
    const remove = (): void => this.#place.remove(folder)
    const error = this.logContext.leftovers.attempt(`remove topic ${name}`, remove)
    if (error === undefined) return
    this.note('error', `TOPIC(${name}): removing it failed, will try again - ${error.message}`)
  }

  // ---- What topics report ---------------------------------------------------------------------------------------

  onDefect(error: unknown): void {
    this.#own.onDefect(error)
  }

  note(level: 'info' | 'warn' | 'error', text: string): void {
    this.#own.note(level, `ADOPTED ${text}`)
  }

  // ---- The end --------------------------------------------------------------------------------------------------

  /**
   * Serves them no longer, so that subscribers do not hold their messages any more. Then persists how they stand.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#isStopping = true
    this.#cancelTimer?.()
    this.#resolveOpened()
    this.checkpointer.close()
    this.logContext.leftovers.close()
    this.#own.adopted.delete(this)
    for (const topic of this.#topics.values()) {
      const own = this.#own.find(topic.name)
      if (own?.parts.includes(topic) === true) own.removePart(topic)
    }
    for (const topic of this.#topics.values()) {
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
    const { depth, inFlightCount, deferredCount } = channel.stats()
    count += depth + inFlightCount + deferredCount
  }
  return count
}
