// Reads the settings of topics, and warns about those on which the relay cannot keep its guarantees.

import { Admin, type AdminOptions, TopicKeys } from '@tsq/admin/api'

/** Settings can change, and a warning must not scroll away for good. */
const RECHECK_MS = 600_000
const MAX_TOPICS = 1_000
const OFF = new Set([undefined, 'off', '0'])

export class TopicCheck {
  readonly #admin: Admin | undefined
  readonly #keys: TopicKeys | undefined
  readonly #warn: (topic: string, text: string) => void
  readonly #nodeCount: () => number
  readonly #checked = new Set<string>()
  #since = performance.now()
  /** One check at a time. */
  #queue = Promise.resolve()
  #isClosed = false

  /** @param admin undefined checks nothing. */
  constructor(
    admin: AdminOptions | undefined,
    nodeCount: () => number,
    warn: (topic: string, text: string) => void,
  ) {
    this.#warn = warn
    this.#nodeCount = nodeCount
    this.#admin = admin && new Admin(admin)
    this.#keys = admin && new TopicKeys(() => this.#admin!)
  }

  /** See `TopicFacts`. */
  async orderPointersOf(topic: string): Promise<readonly string[]> {
    return (await this.#keys?.read(topic))?.rules?.orderPointers ?? []
  }

  /** Checks in the background. Call it after a publish, when the topic exists. */
  add(topic: string): void {
    const admin = this.#admin
    if (admin === undefined || this.#checked.has(topic) || this.#checked.size >= MAX_TOPICS) return
    this.#checked.add(topic)
    this.#queue = this.#queue.then(() => this.#check(admin, topic))
  }

  /** Call it regularly. */
  expire(): void {
    if (performance.now() - this.#since < RECHECK_MS) return
    this.#since = performance.now()
    this.#queue = this.#queue.then(() => this.#checked.clear())
  }

  close(): void {
    this.#isClosed = true
    this.#admin?.close()
  }

  async #check(admin: Admin, topic: string): Promise<void> {
    if (this.#isClosed) return
    const warn = (text: string): void => this.#warn(topic, text)
    try {
      const { nodes } = await admin.topicSettings(topic)
      const lacks = (name: string): boolean => nodes.some(({ settings }) => OFF.has(settings[name]))
      if (lacks('dedupe_by')) {
        warn(
          `the topic does not deduplicate, so a failure can store a row twice; run "tsq topic set ${topic} dedupe_by=id dedupe_for=1h"`,
        )
      }
      if (this.#nodeCount() > 1 && lacks('partitions')) {
        warn(
          `the topic has no single leader, so while an nsqd is down its rows go to another, which can duplicate or reorder them; with replication, run "tsq topic set ${topic} durability=replicated"`,
        )
      }
    } catch (error) {
      if (!this.#isClosed)
        warn(`cannot check that the topic deduplicates: ${(error as Error).message}`)
    }
  }
}
