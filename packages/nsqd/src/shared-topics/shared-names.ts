// topics/.shared => { version, shared: [ "topic" | "topic/channel" ], deleted: [ the same ], crc }

import path from 'node:path'

import {
  type Channel,
  type Clock,
  decodeChecked,
  encodeChecked,
  type LogFiles,
  type Logger,
  type Topic,
} from '@tsq/broker'
import { type ChannelName, isEphemeralName, isObject } from '@tsq/protocol'

export const SHARED_NAMES_FILE = 'topics/.shared'
const FORMAT = 1
/** How many deleted names are remembered. The oldest are forgotten first. */
export const MAX_DELETED = 1_000
const RETRY_MS = 5_000

interface Context {
  readonly files: Pick<LogFiles, 'readWhole' | 'replace'>
  readonly clock: Clock
  readonly logger: Logger
  find(name: string): Topic | undefined
}

/**
 * The local topics and channels of this node that were created for all nodes. Other nodes copy these
 * when they start. See docs/dev/delivery.md#what-a-starting-node-copies.
 *
 * It also remembers which of them were deleted here, or a restart would copy them back from a node
 * that still has them.
 */
export class SharedNames {
  readonly #file: string
  readonly #context: Context
  readonly #shared = new Set<string>()
  /** Oldest first. */
  readonly #deleted = new Set<string>()
  #isUnsaved = false
  #isClosed = false
  #cancelRetry: (() => void) | undefined

  /** @throws what the file system reports. */
  constructor(dataPath: string, context: Context) {
    this.#file = path.join(dataPath, SHARED_NAMES_FILE)
    this.#context = context
    const content = context.files.readWhole(this.#file)
    if (content === undefined) return
    const stored = decode(content)
    if (stored === undefined) {
      context.logger.warn(`${this.#file} is damaged, and will be rebuilt from the other nodes`)
      return
    }
    // Some may have been deleted without a record here, or may be replicated now.
    for (const key of stored.shared) if (this.#exists(key)) this.#shared.add(key)
    for (const key of stored.deleted) this.#deleted.add(key)
  }

  #exists(key: string): boolean {
    const [name, channel] = key.split('/')
    const topic = this.#context.find(name!)
    return channel === undefined
      ? topic !== undefined
      : topic?.channels.has(channel as ChannelName) === true
  }

  has(topic: string, channel?: string): boolean {
    return this.#shared.has(keyOf(topic, channel))
  }

  wasDeleted(topic: string, channel?: string): boolean {
    return this.#deleted.has(keyOf(topic, channel))
  }

  get deletedTopics(): string[] {
    return [...this.#deleted].filter((key) => !key.includes('/'))
  }

  /** Ignores replicated topics, which the catalog shares, and ephemeral names. */
  add(topic: Topic, channel?: ChannelName): void {
    if (topic.isReplicated || topic.isEphemeral || isEphemeralName(channel ?? '')) return
    const key = keyOf(topic.name, channel)
    if (this.#shared.has(key) || !this.#exists(key)) return
    this.#shared.add(key)
    this.#deleted.delete(key)
    this.#saveSoon()
  }

  topicDeleted({ name, channels }: Topic): void {
    for (const channel of channels.keys()) this.#remove(keyOf(name, channel))
    this.#remove(name)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    this.#remove(keyOf(topic.name, channel.name))
  }

  #remove(key: string): void {
    if (!this.#shared.delete(key)) return
    this.#deleted.add(key)
    if (this.#deleted.size > MAX_DELETED) this.#deleted.delete(this.#deleted.values().next().value!)
    this.#saveSoon()
  }

  /** The changes of one turn share a write. */
  #saveSoon(): void {
    if (this.#isUnsaved) return
    this.#isUnsaved = true
    this.#context.clock.soon(() => this.#save())
  }

  #save(isRepeated = false): void {
    if (!this.#isUnsaved || this.#isClosed) return
    const { files, clock, logger } = this.#context
    const stored = { version: FORMAT, shared: [...this.#shared], deleted: [...this.#deleted] }
    try {
      // A sync would stall every client, and the other nodes have these names too.
      files.replace(this.#file, encodeChecked(stored), false)
      this.#isUnsaved = false
    } catch (error) {
      const text = `cannot write ${this.#file}, will retry - ${(error as Error).message}`
      if (!isRepeated) logger.warn(text, { about: 'disk' })
      this.#cancelRetry = clock.after(RETRY_MS, () => this.#save(true))
    }
  }

  close(): void {
    this.#cancelRetry?.()
    this.#save(true)
    this.#cancelRetry?.()
    this.#isClosed = true
  }
}

function keyOf(topic: string, channel: string | undefined): string {
  return channel === undefined ? topic : `${topic}/${channel}`
}

function decode(content: Buffer): { shared: string[]; deleted: string[] } | undefined {
  const file = decodeChecked(content)
  if (!isObject(file) || file['version'] !== FORMAT) return undefined
  const { shared, deleted } = file
  return isKeys(shared) && isKeys(deleted) ? { shared, deleted } : undefined
}

function isKeys(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((key) => typeof key === 'string')
}
