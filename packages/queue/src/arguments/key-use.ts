// Refuses a job's key if nothing would order or share out jobs by it.

import { TopicKeys } from '@tsq/admin/api'
import { systemTimers, withTimeout } from '@tsq/daemon'

import type { QueueConnector } from '../connector.ts'
import type { NewJob } from '../new-job.ts'
import { refuse } from '../options.ts'
import type { QueueOptions } from '../types.ts'

/** How long a transaction waits for the queue's first declaration. */
const DECLARATION_WAIT_MS = 2_000

export class KeyUseCheck {
  readonly #connector: QueueConnector
  readonly #topic: string
  #isUsed: boolean
  /** Calls share it, so that they keep their order. */
  #reading: Promise<void> | undefined

  constructor(
    connector: QueueConnector,
    topic: string,
    { orderBy, fairBy }: Pick<QueueOptions, 'orderBy' | 'fairBy'>,
  ) {
    this.#connector = connector
    this.#topic = topic
    this.#isUsed = Boolean(orderBy) || Boolean(fairBy)
  }

  /** Whether a job has a key for which no use is known. */
  isInDoubt(jobs: readonly Pick<NewJob, 'key'>[]): boolean {
    if (this.#isUsed || jobs.every(({ key }) => key === undefined)) return false
    return !this.#connector.groupsJobs
  }

  /** Rejects unless the stored settings use keys. */
  check(): Promise<void> {
    return (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)))
  }

  /** For a job that goes to the outbox, which must also work while nsqd is down. */
  async checkIfReachable(): Promise<void> {
    const connector = this.#connector
    if (!connector.isDeclared)
      await withTimeout(systemTimers, DECLARATION_WAIT_MS, connector.attempted, () => undefined)
    if (connector.isDeclared) await this.check()
  }

  async #read(): Promise<void> {
    const { admin } = await this.#connector.ready()
    if (this.#connector.groupsJobs) return
    // Another instance or an operator may have changed the settings since the declaration, and the
    // topic may have another channel that uses keys.
    const { rules } = await new TopicKeys(() => admin).read(this.#topic)
    if (rules?.usesKey === true) this.#isUsed = true
    else
      refuse(
        "a job's key does not keep it in order or apart from others, unless its queue has orderBy: 'key' or fairBy: 'key'; give the queue one of them, or leave the key out",
      )
  }
}
