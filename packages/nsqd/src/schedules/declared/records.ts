// Reads and changes the records of declared schedules, by calls to the node that writes the queue's log.

import type { Broker, Topic } from '@tsq/broker'
import { allPartitions, type Replication } from '@tsq/cluster'
import { Deadline } from '@tsq/cluster/catalog'
import { isEphemeralName } from '@tsq/protocol'

import { ScheduleError } from '../error.ts'
import { STORE_WAIT_MS } from '../limits.ts'
import type {
  NodeScheduleCall,
  ScheduleAnswer,
  ScheduleReply,
  ScheduleState,
  SteerScheduleCall,
} from '../queue/calls.ts'
import {
  definitionOf,
  fieldsOf,
  type QueueDefinition,
  type SavedSchedule,
} from '../queue/stored.ts'

export interface RecordsContext {
  readonly broker: Broker
  readonly replication?: Replication | undefined
  /** Runs a call on the node that has the schedule. Never rejects. */
  readonly ask: (call: NodeScheduleCall) => Promise<ScheduleReply>
  /** This node's HTTP address. */
  readonly address: () => string
  readonly signal: AbortSignal
}

/** A change that may have been made, and that a repetition would make again. */
class Unconfirmed extends Error {}

/** Each method throws a {@link ScheduleError}, or another error if it cannot tell what has happened. */
export class DeclaredRecords {
  readonly #context: RecordsContext

  constructor(context: RecordsContext) {
    this.#context = context
  }

  /** Why no record may be changed now, if so. Those nodes would misread the call. */
  get obstacle(): string | undefined {
    const older = this.#context.replication?.coordinator?.peers.lacking('homes') ?? []
    return older.length === 0 ? undefined : `${older.join(', ')} must be upgraded first`
  }

  /** Whether a channel's schedules can become records now. That takes a queue with one log for them. */
  takes({ settings }: Topic, channel: string): boolean {
    const { trackIds, dedupeBy } = settings.forTopic()
    const isQueue = settings.isDeclared && trackIds && dedupeBy === 'id'
    const hasOneLog = settings.isPartitioned === (this.#context.replication !== undefined)
    return isQueue && hasOneLog && !isEphemeralName(channel) && this.obstacle === undefined
  }

  /** The HTTP address of the node that takes the topic's new schedules; undefined while it has none. */
  ownerOf(topic: Topic): string | undefined {
    const shard = this.#shardOf(topic)
    if (shard === undefined) return this.#context.address()
    const leader = this.#context.replication!.coordinator!.peers.leaderOf(shard)
    return leader?.isServing === true ? leader.node.address : undefined
  }

  /** Whether this node writes the log that takes the topic's new schedules. */
  isOwner(topic: Topic): boolean {
    const { replication } = this.#context
    const shard = this.#shardOf(topic)
    if (shard === undefined) return replication === undefined || topic.own.schedules !== undefined
    return replication!.coordinator!.shards.led.get(shard)?.isServing === true
  }

  /** The shard of the topic's first partition. */
  #shardOf({ name }: Topic): number | undefined {
    const entry = this.#context.replication?.coordinator?.catalog.get(name)
    return allPartitions(entry?.layout)[0]?.shard
  }

  async find(topic: string, id: string): Promise<ScheduleState | undefined> {
    const { outcome, state } = await this.#ask({ op: 'find_schedule', topic, id, declared: true })
    if (outcome === 'absent' || state !== undefined) return state
    throw new Error(`the node that has schedule ${id} must be upgraded first`)
  }

  /** @param sinceMs a new schedule also gets the due times from then until now. */
  async set(topic: string, id: string, declared: QueueDefinition, sinceMs?: number): Promise<void> {
    const definition = fieldsOf(declared)
    const next = sinceMs === undefined ? undefined : sinceMs + 1
    await this.#change({ op: 'schedule', topic, id, definition, declared, next })
  }

  /** Stores a schedule with its progress, unless the id is taken or the token has been used. */
  async insert(topic: string, saved: SavedSchedule, token = this.#newToken()): Promise<void> {
    const declared = definitionOf(saved)
    const definition = fieldsOf(declared)
    await this.#ask({ op: 'schedule', topic, id: saved.id, definition, declared, saved, token })
  }

  /** Returns the time up to which the schedule has run; 0 if that is unknown. */
  async remove(topic: string, id: string): Promise<number> {
    const { state } = await this.#change({ op: 'unschedule', topic, id, declared: true })
    return state?.saved.afterMs ?? 0
  }

  async steer(topic: string, id: string, action: SteerScheduleCall['action']): Promise<void> {
    await this.#change({ op: 'steer_schedule', topic, id, action })
  }

  #change(call: NodeScheduleCall & { readonly id: string }): Promise<ScheduleAnswer> {
    const { obstacle } = this
    if (obstacle !== undefined)
      throw new ScheduleError('SCHEDULE_CONFLICT', `schedule ${call.id} cannot change: ${obstacle}`)
    return this.#ask({ ...call, token: this.#newToken() } as NodeScheduleCall)
  }

  #newToken(): string {
    return Math.floor(this.#context.broker.random() * 2 ** 52).toString(16)
  }

  /** In a cluster the call is repeated, so that it outlasts a change of the leader. */
  #ask(call: NodeScheduleCall): Promise<ScheduleAnswer> {
    const { broker, replication, signal, ask } = this.#context
    const attempt = async (): Promise<ScheduleAnswer> => answerIn(call, await ask(call))
    if (replication === undefined) return attempt()
    return new Deadline(broker.clock, STORE_WAIT_MS, signal).retry(attempt, isFinal)
  }
}

function isFinal(error: unknown): boolean {
  return error instanceof ScheduleError || error instanceof Unconfirmed
}

function answerIn(call: NodeScheduleCall, reply: ScheduleReply): ScheduleAnswer {
  if (reply.outcome !== 'unknown' && reply.outcome !== 'refused') return reply
  const { code, detail = code } = reply
  if (reply.outcome === 'unknown') {
    const isRun = call.op === 'steer_schedule' && call.action === 'run'
    throw isRun && reply.may_have_changed ? new Unconfirmed(detail) : new Error(detail)
  }
  // The leader may learn of a new topic later than this node.
  if (reply.status === 404) throw new Error(detail)
  const isKnown = code === 'INVALID_SCHEDULE' || code === 'TOO_MANY_SCHEDULES'
  throw new ScheduleError(isKnown ? code : 'SCHEDULE_CONFLICT', detail)
}
