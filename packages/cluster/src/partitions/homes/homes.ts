import {
  isKeptTopic,
  originOf,
  PublishFailure,
  Switchover,
  type Topic,
  type TopicPart,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import type { UnmovedTopic } from '../../replication/stats.ts'
import type { ParticipantContext } from '../conversion/context.ts'
import { survey } from '../conversion/survey.ts'
import type { Operations } from '../operations.ts'
import { LISTEN_MS } from '../peers/minimum.ts'
import { hasMessages } from '../remote/earlier-logs.ts'
import { bringHome, type HomingContext } from './homing.ts'
import { warnOfPartialChannels } from './partial-channels.ts'

/** Clients wait this long for a topic's home. Then they are refused until it exists. */
const MAX_WAIT_MS = 20_000
/** The attempts that run at once without a client waiting for them. */
const MAX_RUNNING = 4
/** The pause after a failed attempt doubles up to the limit, unless clients are waiting. */
const RETRY_MS = { first: 1_000, max: 30_000 }
/** After a topic has got its home, its logs get this long to drain before they are copied. */
const DRAIN_MS = 5_000
/** A failure that lasts this long is no longer part of a restart, and is logged as a warning. */
const STUCK_MS = 60_000

interface Move {
  readonly topic: Topic
  readonly sinceMs: number
  nextMs: number
  failures: number
  failure?: string | undefined
  running?: Promise<void> | undefined
  /** What the topic's clients get, once one has come. */
  hold?: PublishFailure | undefined
  wake?: (() => void) | undefined
}

/** Gives each replicated topic one partition, its home, and moves every other log of it into a shard. */
export class Homes {
  /** The size of the logs that have neither a replica nor moved yet. */
  unreplicatedBytes = 0
  readonly #context: ParticipantContext
  readonly #homing: HomingContext
  readonly #operations: Operations
  readonly #hasLostQuorum: () => boolean
  readonly #moves = new Map<TopicName, Move>()
  /** The topics whose channels have been compared while a node of 0.9.0 runs. */
  readonly #previewed = new WeakSet<Topic>()
  /** The failures that have been logged since the last time that nothing was left to move. */
  readonly #logged = new Set<string>()
  #isPreviewing = false
  /** The moves that were due at the last tick, and have not been started. */
  #queue: Move[] = []

  /** @param hasLostQuorum whether NATS has been silent for longer than a publish would wait. */
  constructor(context: ParticipantContext, operations: Operations, hasLostQuorum: () => boolean) {
    this.#hasLostQuorum = hasLostQuorum
    this.#context = context
    this.#operations = operations
    this.#homing = {
      ...context,
      converter: operations.converter,
      plan: ({ name }, values, prepared) => operations.plan(name, values, prepared),
      confirm: ({ name }) => operations.confirm(name),
      mayMove: (topic) => topic.needsHome || this.hasOlderPeers === false,
    }
    context.signal.addEventListener('abort', () => {
      for (const move of this.#moves.values()) this.#refuse(move, 'nsqd is shutting down')
    })
  }

  /** Whether a node of 0.9.0 runs. Undefined until this node has heard all others. */
  get hasOlderPeers(): boolean | undefined {
    const { peers } = this.#context
    if (peers.lacking('homes').length > 0) return true
    return peers.self.upMs > LISTEN_MS ? false : undefined
  }

  /** The topics whose last attempt has failed. */
  get unmoved(): UnmovedTopic[] {
    const nowMs = this.#context.clock.now()
    return [...this.#moves.values()].flatMap(({ topic, failure, sinceMs }) =>
      failure === undefined
        ? []
        : { topic: topic.name, reason: failure, ms: nowMs - sinceMs, isRefusing: topic.needsHome },
    )
  }

  /** See `CatalogHooks.awaitHome`. */
  awaitHome(topic: Topic): PublishFailure {
    const { clock, signal } = this.#context
    if (signal.aborted) return new PublishFailure('stopping', 'nsqd is shutting down')
    const move = this.#moveOf(topic)
    if (move.hold === undefined) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const cancel = clock.after(MAX_WAIT_MS, () =>
        this.#refuse(move, move.failure ?? 'its earlier messages are still being copied'),
      )
      move.wake = () => {
        cancel()
        resolve()
      }
      move.hold = new Switchover(`topic ${topic.name} is getting its leader; retry`, promise)
      move.running ??= this.#attempt(move)
      // The wait would also hold up the connection's commands for local topics.
      if (this.#hasLostQuorum()) this.#refuse(move, 'there is no quorum of NATS servers')
    }
    return move.hold
  }

  /** Resolves once a topic that needs a home has one, or the wait for that has failed. */
  async ensure(name: TopicName): Promise<void> {
    const topic = this.#context.broker.find(name)
    if (topic?.needsHome !== true || !this.#lacksHome(topic)) return
    const hold = this.awaitHome(topic)
    if (hold instanceof Switchover) await hold.ended
  }

  /** Call once a topic's entry has been applied. */
  entryChanged(name: TopicName): void {
    const move = this.#moves.get(name)
    if (move !== undefined && (!move.topic.needsHome || move.topic.isExiting)) this.#release(move)
  }

  #moveOf(topic: Topic): Move {
    const known = this.#moves.get(topic.name)
    if (known?.topic === topic) return known
    if (known !== undefined) this.#release(known)
    const nowMs = this.#context.clock.now()
    // A request that has just created the topic may be about to give it several partitions.
    const move = { topic, sinceMs: nowMs, nextMs: nowMs + RETRY_MS.first, failures: 0 }
    this.#moves.set(topic.name, move)
    return move
  }

  #release(move: Move): void {
    move.wake?.()
    move.hold = move.wake = undefined
  }

  #refuse(move: Move, reason: string): void {
    if (move.hold === undefined) return
    this.#release(move)
    const text = `topic ${move.topic.name} has no leader yet: ${reason}`
    move.hold = new PublishFailure('replication', text)
  }

  /** Counts what has no replica, so that the node never reports too little. */
  start(): void {
    this.#findDue()
  }

  /** Call once a second. */
  tick(): void {
    const { broker, clock } = this.#context
    if (broker.replicated.areClosed) return
    const due = this.#findDue()
    let running = 0
    for (const [name, move] of this.#moves) {
      const isAwaited = move.hold !== undefined && move.topic.needsHome && !move.topic.isExiting
      if (isAwaited) due.add(move.topic)
      if (move.running !== undefined) running += 1
      else if (!due.has(move.topic)) this.#forget(name, move)
    }
    if (this.#moves.size === 0) this.#logged.clear()
    const moves = Array.from(due, (topic) => this.#moveOf(topic)).filter(
      ({ topic, nextMs, running: work }) =>
        !work && nextMs <= clock.now() && !this.#operations.isChanging(topic.name),
    )
    for (const move of moves) if (move.hold !== undefined) move.running = this.#attempt(move)
    // The nodes start at different topics, so that they do not all work on the same one.
    const queue = moves.filter(({ hold }) => hold === undefined)
    queue.push(...queue.splice(0, Math.floor(broker.random() * queue.length)))
    this.#queue = queue
    for (; running < MAX_RUNNING && this.#startNext(); running++);
  }

  #startNext(): boolean {
    const move = this.#queue.pop()
    if (move === undefined || this.#context.signal.aborted) return false
    if (move.running !== undefined) return this.#startNext()
    move.running = this.#attempt(move).then(() => void this.#startNext())
    return true
  }

  #forget(name: TopicName, move: Move): void {
    this.#release(move)
    this.#moves.delete(name)
  }

  /** The topics that lack a home, or have messages outside the shards on this node. */
  #findDue(): Set<Topic> {
    const { broker, earlierLogs } = this.#context
    const { hasOlderPeers } = this
    const due = new Set<Topic>()
    this.unreplicatedBytes = 0
    for (const part of [...earlierLogs.all.values()].flat()) {
      const topic = broker.find(part.name)
      if (topic === undefined) continue
      // A node of 0.9.0 could neither keep the order of a moved log nor take the topic back.
      if (part.kind === 'own' && part.isReplicated && hasOlderPeers !== false) {
        if (hasOlderPeers === true) this.#preview(topic)
        continue
      }
      const isLeft = hasMessages(part)
      if (isLeft && !part.isReplicated) this.unreplicatedBytes += part.log.diskBytes
      if (isLeft) due.add(this.#movedWith(part, topic))
      else if (this.#lacksHome(topic)) due.add(topic)
    }
    return new Set(due.values().filter((topic) => topic.router || !this.#isLost(topic)))
  }

  /** Dead letters and records stay in the partition of their message, so they need no home. */
  #lacksHome(topic: Topic): boolean {
    return topic.router === undefined && !isKeptTopic(topic.name) && !this.#isLost(topic)
  }

  /** Whether NATS has lost the topic's entry. Its shards may still have its logs, so an operator decides. */
  #isLost(topic: Topic): boolean {
    return topic.settings.isPartitioned && this.#context.topics.refusalOf(topic) !== undefined
  }

  /** Dead letters and records move with their topic, unless that is local or gone. */
  #movedWith(part: TopicPart, topic: Topic): Topic {
    const origin = originOf(this.#context.broker, part.name)
    return origin?.isReplicated === true ? origin : topic
  }

  /** Names the channels that will change, while the operator can still stop the upgrade. */
  #preview(topic: Topic): void {
    if (this.#isPreviewing || this.#previewed.has(topic) || !this.#lacksHome(topic)) return
    this.#isPreviewing = true
    void this.#previewAll().finally(() => (this.#isPreviewing = false))
  }

  async #previewAll(): Promise<void> {
    for (const topic of this.#context.broker.list()) {
      if (!topic.own.isReplicated || this.#previewed.has(topic) || !this.#lacksHome(topic)) continue
      const found = await survey(this.#context, topic.name).catch(() => undefined)
      // A later tick tries again.
      if (found?.absent.length !== 0) return
      this.#previewed.add(topic)
      warnOfPartialChannels(topic, found.members)
    }
  }

  /** Never rejects. */
  async #attempt(move: Move): Promise<void> {
    const { clock } = this.#context
    const { topic } = move
    try {
      await bringHome(this.#homing, topic, () => move.hold !== undefined)
      move.failures = 0
      move.failure = undefined
      move.nextMs = clock.now() + (topic.needsHome ? RETRY_MS.first : DRAIN_MS)
    } catch (error) {
      this.#failed(move, (error as Error).message)
    }
    move.running = undefined
    this.entryChanged(topic.name)
  }

  #failed(move: Move, reason: string): void {
    const { clock, logger, signal } = this.#context
    const isAwaited = move.hold !== undefined
    const waitMs = isAwaited ? RETRY_MS.first : RETRY_MS.first * 2 ** move.failures
    move.failures += 1
    move.failure = reason
    move.nextMs = clock.now() + Math.min(waitMs, RETRY_MS.max)
    if (move.topic.needsHome) this.#refuse(move, reason)
    const isStuck = isAwaited || clock.now() - move.sinceMs >= STUCK_MS
    if (!isStuck || signal.aborted || this.#logged.has(reason)) return
    this.#logged.add(reason)
    logger.warn(`topic ${move.topic.name} cannot move to its leader yet - ${reason}`, {
      about: 'cluster',
    })
  }
}
