import type { StreamView } from '../stream/replica-streams.ts'
import type { OwnerRecord } from '../record/owner-record.ts'
import { allOwners } from '../term/owners.ts'
import type { StreamContext } from '../term/stream-term.ts'

/** An owner that runs or restarts replaces a stream that it has lost well within this many polls, and reports that itself. */
const MISSING_POLLS = 10

/** Reports another node's stream that NATS has lost before any node delivered its messages. */
export class VanishedStreams {
  readonly #context: Pick<StreamContext, 'replicaStreams' | 'logger' | 'metrics'>
  readonly #missing = new Map<string, { readonly owner: OwnerRecord; polls: number }>()
  #isChecking = false

  constructor(context: Pick<StreamContext, 'replicaStreams' | 'logger' | 'metrics'>) {
    this.#context = context
  }

  /** A stream that may have had messages is missing from a listing. */
  add(streamName: string, owner: OwnerRecord): void {
    this.#missing.set(streamName, { owner, polls: 0 })
  }

  /** Call with every listing of all streams. */
  async check(views: readonly StreamView[]): Promise<void> {
    for (const { streamName } of views) this.#missing.delete(streamName)
    const due = [...this.#missing].filter(([, missing]) => ++missing.polls >= MISSING_POLLS)
    if (due.length === 0 || this.#isChecking) return
    this.#isChecking = true
    // After a failure, a later poll tries again.
    const owners = await allOwners(this.#context.replicaStreams).catch(() => undefined)
    this.#isChecking = false
    if (owners === undefined) return
    for (const [streamName, { owner }] of due) {
      const isAccountedFor = owners.some(
        ({ ownerRecord: { settled, replaces, http, process } }) =>
          settled.includes(streamName) ||
          replaces === streamName ||
          (http === owner.http && process === owner.process),
      )
      if (this.#missing.delete(streamName) && !isAccountedFor) this.#report(streamName, owner)
    }
  }

  #report(streamName: string, { http }: OwnerRecord): void {
    const { logger, metrics } = this.#context
    logger.error(
      `replica stream ${streamName} is gone before it was adopted: its pending messages are only on the disk of ${http}`,
      { about: 'loss' },
    )
    metrics.addLoss({
      what: `NATS has lost replica stream ${streamName}, whose pending messages were left only on the disk of ${http}`,
    })
  }
}
