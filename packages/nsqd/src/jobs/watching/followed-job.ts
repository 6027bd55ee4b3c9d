// Follows one job in a log of this node. See docs/dev/results.md#watching.

import { type Ending, type MessageListener, WatchedMessage } from '@tsq/broker'
import { type ChannelName, isPendingState, type JobUpdate, type JobView } from '@tsq/protocol'

import type { JobHost } from '../host.ts'
import { replyToError, runLocally } from '../local.ts'
import { isAnswer, unknown } from '../node-call.ts'
import { forgottenJob } from '../operations/job-view.ts'
import { endOf, shownOf } from './updates.ts'
import type { NodeWatch, Tell } from './watcher.ts'

const MOVED = unknown('INCOMPLETE', 'the job is no longer on this node', false)
const UNSAVED = unknown('NOT_SAVED', 'the job has ended, but that is not durable yet', false)

const UNWRITTEN = unknown('INCOMPLETE', "this nsqd's disk has not taken the job's record", false)

export class FollowedJob implements MessageListener {
  readonly onlyEnd: boolean
  readonly #host: JobHost
  readonly #watch: NodeWatch
  readonly #tell: Tell
  /** Undefined if the job's log is gone, so that only its record or dead letter can be left. */
  #message: WatchedMessage | undefined
  #ending: Ending | undefined
  /** The last update, as JSON. */
  #told = ''
  #hasChanged = false
  #isReading = false
  #isClosed = false

  /** @param tell is never called before the constructor has returned. */
  constructor(host: JobHost, watch: NodeWatch, tell: Tell) {
    this.onlyEnd = watch.for === 'result'
    this.#host = host
    this.#watch = watch
    this.#tell = tell
    this.#isReading = true
    queueMicrotask(() => void this.#read())
  }

  changed(ending: Ending | undefined): void {
    this.#ending ??= ending
    this.#hasChanged = true
    if (this.#isReading) return
    this.#isReading = true
    this.#host.broker.clock.soon(() => void this.#read())
  }

  close(): void {
    this.#isClosed = true
    this.#message?.close()
  }

  async #read(): Promise<void> {
    if (this.#isClosed) return
    this.#hasChanged = false
    const call = { op: 'watch', topic: this.#watch.topic }
    const update = await this.#look().catch((error) => replyToError(this.#host, call, error))
    if (this.#isClosed) return
    if (update !== undefined && update.outcome !== 'changed') {
      this.close()
      return this.#tell(update)
    }
    const text = update === undefined ? this.#told : JSON.stringify(update)
    if (text !== this.#told) this.#tell(update!)
    this.#told = text
    this.#isReading = false
    if (this.#hasChanged) this.changed(undefined)
  }

  /** Undefined if there is nothing to tell yet. */
  async #look(): Promise<JobUpdate | undefined> {
    const host = this.#host
    const { topic: name, message_id: messageId } = this.#watch
    const channel = this.#watch.channel as ChannelName
    const topic = host.broker.find(name)
    if (topic === undefined) return MOVED
    const message = (this.#message ??= WatchedMessage.open(topic, channel, messageId, this))
    const keepResults = topic.channels.get(channel)?.settings.keepResults ?? true
    if (message?.isGone === true) return MOVED
    const wasPending = message?.isPending === true
    if (wasPending && this.onlyEnd) return keepResults ? undefined : endOf(this.#watch, false)
    // An end is told only once no crash can undo it, since the job could then end differently.
    const isRemoved = this.#ending !== undefined
    if (!wasPending && (await message?.confirmEnd(isRemoved)) === false) return UNSAVED
    const find = { op: 'find', topic: name, channel, message_id: messageId, max_bytes: 1 } as const
    const reply = await runLocally(host, find)
    if (message?.isGone) return MOVED
    if (!isAnswer(reply)) return reply
    const { job } = reply
    if (isPendingState(job?.state)) {
      if (message === undefined) return MOVED
      return this.onlyEnd ? undefined : { outcome: 'changed', job: shownOf(job!) }
    }
    if (wasPending) return void (this.#hasChanged = true)
    if (message === undefined && job === undefined) return MOVED
    // Only a lease's finish brings a result. Any other end may be unsaved, also one from before the watch.
    const isSaved = isRemoved || (job?.result_json ?? job?.result_error) !== undefined
    if (!isSaved && (await message?.confirmEnd(true)) === false) return UNSAVED
    // A replica stream takes a record that the disk refuses, so the log's next owner may have it.
    const lacksRecord = keepResults && job?.outcome !== undefined && job.finished === undefined
    if (lacksRecord && message?.isOnlyReplicated === true) return UNWRITTEN
    return endOf(this.#watch, keepResults, this.#withEnding(job))
  }

  /** Without a record, only the listener knows why the job has left its channel. */
  #withEnding(job: JobView | undefined): JobView {
    const found = job ?? forgottenJob(this.#watch.message_id)
    const ending = this.#ending
    const isRemoved = ending === 'cancelled' || ending === 'replaced' || ending === 'expired'
    return isRemoved && found.outcome === 'unknown'
      ? { ...found, state: ending, outcome: undefined }
      : found
  }
}
