// With `order_by` and `track_ids`, any partition may have the message that a replacement or a
// cancellation is meant for. An add passes through here only to keep its place behind one of those.
// A connection's publishes go in rounds:
//
// 1. Lock the ids of the replacements and cancellations, and learn which partitions have them.
// 2. Forward the messages in their order.
// 3. Remove what those have superseded in other partitions. A crash before this step leaves both
//    messages, and the publisher's retry completes it.
// 4. Unlock.

import { type Intent, type IntentReader, PublishFailure, withMovedFrom } from '@tsq/broker'

import type { FoundId, WantedId } from '../ids/formats.ts'
import type { IdRequests, Locked } from '../ids/id-requests.ts'
import { type Plan, planFor } from '../ids/plan.ts'
import type { Target } from '../peers/messages.ts'
import { DUPLICATE, KIND, type MessageKind, WAS_PENDING } from './batch.ts'
import type { Sender } from './sender.ts'

/** Each round costs a record in every shard, so one takes all that `Queue.addBulk` sends at a time. */
const ROUND_MESSAGES = 1_024
/** A round ends once its ids and tokens have this size. With `dedupe_by=body`, an id is a whole body. */
const ROUND_ID_BYTES = 128 * 1024
/** While more than this waits for one topic on this node, its publishes are refused. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024
/** Roughly the memory of a waiting publish, apart from its message. */
const PUBLISH_BYTES = 256

export interface WaitingPublish {
  readonly number: number
  readonly target: Buffer
  readonly kind: MessageKind
  readonly message: Buffer
  readonly delayMs: number
  readonly shard: number
  /** Undefined for a message without an id. */
  readonly intent: Intent | undefined
}

/** What the queues of one topic share. */
export interface SharedIds {
  readonly target: Target
  /** Of all partitions that may have ids, including retired ones. */
  shards: readonly number[]
  readonly intents: IntentReader
  readonly requests: IdRequests
  /** The work of the queues that are not empty. */
  readonly running: Set<Promise<void>>
  waitingBytes: number
}

export interface QueueOwner extends Sender {
  /** Gives a message to its shard's forwarder. @throws {PublishFailure} */
  release(sender: Sender, publish: WaitingPublish, probesFormer: boolean): void
  /** Resolves once the messages before this one are stored, or one has failed. One call may wait at a time. */
  whenSettledBelow(number: number): Promise<void>
}

type Stored = readonly [result: number, idPrefix: number]

const NO_LOCKS: Locked = { found: [], unlock: () => undefined }

/** One connection's publishes, until their ids have been checked. No other connection waits for them. */
export class IdQueue {
  readonly #owner: QueueOwner
  readonly #shared: SharedIds
  /** Includes the current round. */
  readonly #waiting: WaitingPublish[] = []

  constructor(owner: QueueOwner, shared: SharedIds) {
    this.#owner = owner
    this.#shared = shared
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** @throws {PublishFailure} */
  add(publish: WaitingPublish): void {
    const shared = this.#shared
    if (shared.waitingBytes > MAX_WAITING_BYTES)
      throw new PublishFailure(
        'replication',
        'too many messages are waiting for a check of their ids',
      )
    shared.waitingBytes += bytesOf(publish)
    if (this.#waiting.push(publish) > 1) return
    // The lookup must see the connection's earlier adds. Meanwhile, later publishes join the round.
    const running: Promise<void> = this.#owner
      .whenSettledBelow(publish.number)
      .then(() => this.#run())
      .finally(() => shared.running.delete(running))
    shared.running.add(running)
  }

  async #run(): Promise<void> {
    const waiting = this.#waiting
    while (waiting.length > 0) {
      const { number } = waiting[0]!
      let done = Infinity
      try {
        if (number < this.#owner.failedNumber) done = await this.#runRound(nextRound(waiting))
      } catch (error) {
        this.#fail(number, error)
      }
      for (const one of waiting.splice(0, done)) this.#shared.waitingBytes -= bytesOf(one)
    }
  }

  /** Returns how many of the publishes are done. */
  async #runRound(round: readonly WaitingPublish[]): Promise<number> {
    const { requests, target, shards } = this.#shared
    const questions = round.flatMap(questionsOf)
    const locked = questions.length > 0 ? await requests.lock(target, shards, questions) : NO_LOCKS
    const steps: Promise<void>[] = []
    /** What was found of these ids is outdated once this round has acted on them. */
    const changing = new Set<string>()
    let index = 0
    for (const publish of round) {
      const { intent, shard, kind } = publish
      let plan: Plan = { step: 'forward', shard, superseded: [] }
      if (supersedes(intent)) {
        const found = locked.found[index++]
        if (found === undefined || changing.has(intent.id)) break
        plan = planFor(intent, shard, kind === KIND.replacement, found)
        if (found.some((one) => one.shard !== shard)) changing.add(intent.id)
      }
      steps.push(this.#carryOut(publish, plan))
    }
    await Promise.all(steps)
    locked.unlock()
    return steps.length
  }

  /** Reaches the forwarder before its first await, which keeps the messages in order. */
  async #carryOut(publish: WaitingPublish, plan: Plan): Promise<void> {
    const { step, superseded } = plan
    try {
      let [result, idPrefix] = [WAS_PENDING, 0]
      if (step !== 'running') [result, idPrefix] = await this.#forward(asPlanned(publish, plan))
      const isStored = Math.floor(result) !== DUPLICATE
      if (superseded.length > 0 && (isStored || step === 'retry'))
        await Promise.all(superseded.map((one) => this.#remove(publish, one)))
      if (isStored && superseded.some(({ isPending }) => isPending))
        result = Math.floor(result) + WAS_PENDING
      this.#owner.stored(publish.number, result, idPrefix)
      this.#owner.wake()
    } catch (error) {
      this.#fail(publish.number, error)
    }
  }

  #forward(publish: WaitingPublish): Promise<Stored> {
    return new Promise((resolve, reject) => {
      const sender = new OneMessage(this.#owner, resolve, reject)
      try {
        this.#owner.release(sender, publish, !supersedes(publish.intent))
      } catch (error) {
        sender.failed(publish.number, failureOf(error))
      }
    })
  }

  #remove({ intent, message }: WaitingPublish, { shard, holder }: FoundId): Promise<void> {
    const { requests, target, intents } = this.#shared
    const cancellation = intents.removalFor(message, holder!, intent!.token).toString('base64')
    return requests.remove(shard, { target, id: intent!.id, holder: holder!, cancellation })
  }

  #fail(number: number, error: unknown): void {
    this.#owner.failed(number, failureOf(error))
    this.#owner.wake()
  }
}

/** Takes the result of one message in place of its publisher. That learns of a failure at once, so that nothing follows it. */
class OneMessage implements Sender {
  readonly id: number
  readonly name: string
  readonly #owner: Sender
  readonly #resolve: (stored: Stored) => void
  readonly #reject: (failure: PublishFailure) => void

  constructor(
    owner: Sender,
    resolve: (stored: Stored) => void,
    reject: (failure: PublishFailure) => void,
  ) {
    this.id = owner.id
    this.name = owner.name!
    this.#owner = owner
    this.#resolve = resolve
    this.#reject = reject
  }

  get failedNumber(): number {
    return this.#owner.failedNumber
  }

  stored(_number: number, result: number, idPrefix: number): void {
    this.#resolve([result, idPrefix])
  }

  failed(number: number, failure: PublishFailure): void {
    this.#owner.failed(number, failure)
    this.#reject(failure)
  }

  wake(): void {}
}

/**
 * An id may repeat within a round only for one shard, which then decides in the order of the messages.
 * An add shares its id only with adds, since the round's lookup does not see it.
 */
function nextRound(waiting: readonly WaitingPublish[]): WaitingPublish[] {
  const uses = new Map<string, number | 'add'>()
  let bytes = 0
  let count = 0
  for (; count < Math.min(waiting.length, ROUND_MESSAGES) && bytes < ROUND_ID_BYTES; count++) {
    const { intent, shard } = waiting[count]!
    if (intent === undefined) continue
    const use = intent.action === 'add' ? 'add' : shard
    if ((uses.get(intent.id) ?? use) !== use) break
    uses.set(intent.id, use)
    bytes += intent.id.length + (intent.token?.length ?? 0)
  }
  return waiting.slice(0, count)
}

function supersedes(intent: Intent | undefined): intent is Intent {
  return intent !== undefined && intent.action !== 'add'
}

function questionsOf({ intent, shard }: WaitingPublish): WantedId[] {
  if (!supersedes(intent)) return []
  const { id, token, action } = intent
  return [{ id, token, shard, replaces: action === 'replace' }]
}

function asPlanned(
  publish: WaitingPublish,
  { shard, superseded, isDecided }: Plan,
): WaitingPublish {
  if (superseded.length === 0) return shard === publish.shard ? publish : { ...publish, shard }
  const holders = superseded.map(({ holder }) => holder!)
  const kind = isDecided ? KIND.withHeaders : publish.kind
  return { ...publish, shard, kind, message: withMovedFrom(publish.message, holders) }
}

function bytesOf({ message }: WaitingPublish): number {
  return message.length + PUBLISH_BYTES
}

function failureOf(cause: unknown): PublishFailure {
  if (cause instanceof PublishFailure) return cause
  return new PublishFailure('replication', (cause as Error).message, { cause })
}
