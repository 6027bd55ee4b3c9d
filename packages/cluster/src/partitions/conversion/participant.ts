import type { TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { outcomeOf, type TopicEntry } from '../catalog/entry.ts'
import { within } from '../deadline.ts'
import { pendingIn } from '../remote/earlier-logs.ts'
import type { ParticipantContext } from './context.ts'
import { REPORT, type Report, STEP_REQUEST, type StepRequest } from './messages.ts'
import { OutsideLogs } from './outside-logs.ts'
import { Participation, whyNoShard } from './participation.ts'
import { describeSource, hasHadMessages, mustMove, relatedTo } from './sources.ts'

/** A request is answered after this long even if its step is still running. */
const RESPONSE_MS = 400
/** A conversion is given up once the node that runs it has sent nothing for this long. */
const ABANDONED_MS = 8_000

/** Carries out the steps of conversions on this node, and applies their outcomes to its logs. */
export class Participant {
  readonly #context: ParticipantContext
  readonly #outside: OutsideLogs
  /** By the id of the conversion. */
  readonly #all = new Map<string, Participation>()
  /** Each entry is a request that reads or changes a topic's messages. */
  readonly #requests = new Set<{ readonly topic: string }>()

  constructor(context: ParticipantContext) {
    this.#context = context
    this.#outside = new OutsideLogs(context)
    context.requests.handle('convert', async (_, body) =>
      json.toBytes(REPORT, await this.#serve(json.parse(STEP_REQUEST, body))),
    )
    context.signal.addEventListener('abort', () => {
      for (const one of this.#all.values()) one.fail('it is shutting down')
    })
  }

  /** Runs a request that must not see a topic's logs change under it. A switchover waits for it. */
  async track<T>(topic: string, run: () => T | Promise<T>): Promise<T> {
    const request = { topic }
    this.#requests.add(request)
    try {
      return await run()
    } finally {
      this.#requests.delete(request)
    }
  }

  #of(topic: TopicName): Participation | undefined {
    return this.#all.values().find((one) => one.topic === topic)
  }

  async #serve(request: StepRequest): Promise<Report> {
    const { broker, clock, signal } = this.#context
    const { topic, id, step } = request
    signal.throwIfAborted()
    if (step === 'join' && this.#of(topic) === undefined)
      this.#all.set(id, new Participation(this.#context, topic, id))
    const own = this.#all.get(id)
    if (own !== undefined && step === 'leave') {
      this.#giveUp(own, 'it was given up')
    } else if (own !== undefined) {
      own.heardMs = clock.now()
      own.advance(request, () =>
        [...this.#requests].some((one) => broker.replicated.switchovers.has(one.topic)),
      )
      // The report says whether the step is still running.
      if (own.work !== undefined) await within(clock, RESPONSE_MS, own.work).catch(() => undefined)
    }
    if (broker.replicated.areClosed) throw new Error('its replicated topics are closed')
    return this.#report(topic, own ?? this.#of(topic))
  }

  #report(topic: TopicName, own: Participation | undefined): Report {
    const { broker, catalog, earlierLogs, shards, topics } = this.#context
    const entry = catalog.get(topic)
    const related = (parts: readonly TopicPart[]): TopicPart[] =>
      relatedTo(topic, parts, (name) => broker.find(name)?.channels.keys() ?? [])
    const sources = [...earlierLogs.all].flatMap(([source, all]) => {
      const parts = related(all)
      const transfer = own?.transfers.get(source)
      if (!transfer && !parts.some((part) => mustMove(part, entry?.layout !== undefined))) return []
      return { source, copiedBytes: transfer?.copiedBytes ?? 0, ...describeSource(topic, parts) }
    })
    const occupied = [...shards.led].flatMap(([shard, { servedParts }]) => {
      const parts = related(servedParts)
      const hasPending = parts.some((part) => part.name === topic && pendingIn(part) > 0)
      return parts.length > 0 ? { shard, hasPending } : []
    })
    return {
      sources,
      streams: this.#context.servedStreams(),
      occupied,
      topic: broker.find(topic) && topics.describe(topic),
      isUsed: hasHadMessages(broker.find(topic)?.own),
      isLocal: broker.find(topic)?.isReplicated === false,
      version: entry?.version ?? 0,
      freeDiskBytes: sources.length > 0 ? this.#context.freeDiskBytes() : undefined,
      conversion: own?.id,
      isReady: own?.work === undefined,
      failure: own?.failure ?? (sources.length > 0 ? this.#obstacle(topic, own) : undefined),
    }
  }

  /** Why this node cannot copy its logs of a topic. */
  #obstacle(topic: TopicName, own: Participation | undefined): string | undefined {
    const { broker, shards } = this.#context
    if (own === undefined && !shards.isAvailable) return whyNoShard(shards)
    return broker.find(topic)?.settings.damageReport
  }

  /**
   * Call with each log that is opened, before it is served. A log with a mark comes from a process
   * or a term that has ended during a switchover.
   */
  opened(part: TopicPart): void {
    const { conversion: mark } = part
    if (mark === undefined || this.#all.has(mark.id)) return
    if (this.#settle(part)) return
    const participation = new Participation(this.#context, mark.topic as TopicName, mark.id)
    this.#all.set(mark.id, participation)
    participation.pause()
    participation.fail('a node has failed')
  }

  /** Empties or thaws a frozen source. Returns false if the catalog has no outcome for it yet. */
  #settle(part: TopicPart): boolean {
    const { topic, id } = part.conversion!
    const outcome = outcomeOf(this.#context.catalog.get(topic), id)
    if (outcome === 'committed') part.discardMoved()
    else if (outcome === 'cancelled') part.thaw()
    return outcome !== undefined
  }

  /**
   * Call with each entry that is read, before it is applied. Returns whether a conversion has ended,
   * in which case the shards must be updated in the same tick.
   */
  entryChanged(entry: TopicEntry): boolean {
    const ended = [...this.#all.values()].filter(({ id }) => outcomeOf(entry, id) !== undefined)
    for (const one of ended) {
      this.#end(one)
      for (const part of [...this.#context.earlierLogs.all.values()].flat())
        if (part.conversion?.id === one.id) this.#settle(part)
    }
    this.#of(entry.name)?.yieldTo(entry.layout)
    return ended.length > 0
  }

  /** Call once a second. */
  tick(): void {
    this.#outside.tick()
    const sinceMs = this.#context.clock.now() - ABANDONED_MS
    for (const one of this.#all.values())
      if (one.heardMs < sinceMs) this.#giveUp(one, 'the node that ran it fell silent')
  }

  #giveUp(participation: Participation, reason: string): void {
    if (participation.isPaused) participation.fail(reason)
    else this.#end(participation)
  }

  #end(participation: Participation): void {
    this.#all.delete(participation.id)
    participation.end()
  }
}
