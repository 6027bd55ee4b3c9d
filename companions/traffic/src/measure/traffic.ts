// Hot. Aggregates events by topic, channel and client.

import type { EventKind, NsqEvent, SessionState } from '../nsq/event.ts'
import { ChannelStats, ClientStats, TopicStats } from './stats.ts'
import { TopRedeliveries } from './top-redeliveries.ts'
import { readyState, UNKNOWN } from './ready-time.ts'

/** Clients beyond this many are counted as one. */
const MAX_CLIENTS = 10_000
const MAX_ERROR_CODES = 100

/** The statistics that a connection contributes to, and its state at its latest event. */
interface ConnectionStats {
  client: ClientStats
  channel: ChannelStats | undefined
  inFlight: number
  /** Its RDY state since `since`. */
  ready: number
  since: number
}

export interface ErrorStats {
  readonly code: string
  count: number
  /** The text of the latest. */
  latest: string
}

export class Traffic {
  readonly topics = new Map<string, TopicStats>()
  readonly channels = new Map<string, ChannelStats>()
  readonly clients = new Map<string, ClientStats>()
  readonly errors = new Map<string, ErrorStats>()
  readonly topRedeliveries = new TopRedeliveries()
  /** Bytes that were not captured, and bytes that could not be decoded. */
  missingBytes = 0
  skippedBytes = 0
  firstAt = Number.NaN
  lastAt = Number.NaN
  connections = 0

  /** Weak, because a filter may hide a connection's `close` event. */
  readonly #states = new WeakMap<SessionState, ConnectionStats>()
  #session: SessionState | undefined
  #state!: ConnectionStats
  #topic: TopicStats | undefined
  /** Handlers for the events that do not occur with every message. */
  readonly #rare: Readonly<
    Partial<Record<EventKind, (event: NsqEvent, state: ConnectionStats) => void>>
  > = {
    identify: ({ session }, state) => {
      state.client.connections--
      state.client = this.#clientOf(session)
      state.client.connections++
    },
    sub: (event, state) => {
      state.channel ??= this.#join(event)
      state.since = event.at
    },
    req: ({ isLate }, state) => {
      if (isLate) retractTimeout(state, 1)
      if (state.channel !== undefined) state.channel.requeued++
    },
    touch: (_event, { channel }) => {
      if (channel !== undefined) channel.touched++
    },
    timeout: (_event, { channel, client }) => {
      client.timedOut++
      if (channel !== undefined) channel.timedOut++
    },
    nop: ({ latency }, { client }) => {
      if (latency > client.slowestHeartbeat) client.slowestHeartbeat = latency
    },
    error: (event, state) => {
      state.client.errors++
      const isProof = event.reason === 'E_FIN_FAILED' || event.reason === 'E_REQ_FAILED'
      if (isProof && (state.channel?.retractedTimeouts ?? 0) > 0) retractTimeout(state, -1)
      if (event.command.includes('PUB')) this.#topicOf(event.topic).refused++
      this.#failed(event)
    },
    hole: ({ bytes }) => {
      this.missingBytes += bytes
    },
    resync: ({ bytes }) => {
      this.skippedBytes += bytes
    },
    close: ({ session }, { channel, inFlight }) => {
      if (channel !== undefined) {
        channel.consumers--
        channel.inFlight -= inFlight
      }
      this.#states.delete(session)
      this.#session = undefined
    },
  }

  event(event: NsqEvent): void {
    const { kind, session, at } = event
    if (Number.isNaN(this.firstAt)) this.firstAt = at
    // A timeout is reported after later events.
    if (!(at < this.lastAt)) this.lastAt = at
    // A mid-stream connection is named only after its `open` event.
    if (kind === 'open' && session.connection.isMidStream) return
    if (session !== this.#session) this.#switchTo(session, at)
    const state = this.#state
    const { channel, client } = state
    if (channel !== undefined) this.#updateGauges(state, channel, session, at)
    if (kind === 'deliver') this.#delivered(event, state)
    else if (kind === 'fin') this.#finished(event, state)
    else if (kind === 'pub') this.#published(event, client)
    else if (kind !== 'ok') this.#rare[kind]?.(event, state)
    else if (event.count > 0) this.#topicOf(event.topic).okLatency.recordUs(event.latency)
  }

  /** Resets the counters and keeps the gauges. */
  reset(): void {
    for (const topic of this.topics.values()) topic.reset()
    for (const channel of this.channels.values()) channel.reset()
    this.missingBytes = 0
    this.skippedBytes = 0
    this.firstAt = Number.NaN
  }

  #delivered(event: NsqEvent, state: ConnectionStats): void {
    state.client.delivered++
    // Its subscription may have been looked up since.
    if (state.channel !== undefined && state.channel.topic !== event.topic)
      this.#rejoin(event, state)
    // The SUB of a connection that was open before the capture was not seen.
    const channel = (state.channel ??= this.#join(event))
    channel.delivered++
    channel.bytes += event.bytes
    channel.age.recordUs(event.age)
    if (event.attempts === 1) return
    channel.redelivered++
    this.topRedeliveries.add(event)
  }

  #rejoin(event: NsqEvent, state: ConnectionStats): void {
    const earlier = state.channel!
    earlier.consumers--
    earlier.inFlight -= state.inFlight
    state.channel = this.#join(event)
    state.channel.inFlight += state.inFlight
  }

  #finished(event: NsqEvent, state: ConnectionStats): void {
    const { latency } = event
    const { client } = state
    // A filter may have hidden the SUB and the delivery.
    const channel = (state.channel ??= event.channel === '' ? undefined : this.#join(event))
    if (event.isLate) retractTimeout(state, 1)
    if (!Number.isNaN(latency)) {
      client.finishes++
      client.finishSum += latency
      if (latency > client.finishMax) client.finishMax = latency
    }
    if (channel === undefined) return
    channel.finished++
    channel.finish.recordUs(latency)
  }

  #published(event: NsqEvent, client: ClientStats): void {
    const topic = this.#topicOf(event.topic)
    topic.publishes++
    topic.messages += event.count
    topic.bytes += event.bytes - (event.command === 'MPUB' ? 4 + 4 * event.count : 0)
    client.published += event.count
  }

  #switchTo(session: SessionState, at: number): void {
    this.#session = session
    const known = this.#states.get(session)
    if (known !== undefined) {
      this.#state = known
      return
    }
    this.connections++
    const client = this.#clientOf(session)
    client.connections++
    this.#state = { client, channel: undefined, inFlight: 0, ready: UNKNOWN, since: at }
    this.#states.set(session, this.#state)
  }

  /** Attributes the time since the previous event to the RDY state at that event, and updates the in-flight count. */
  #updateGauges(
    state: ConnectionStats,
    channel: ChannelStats,
    session: SessionState,
    at: number,
  ): void {
    channel.ready.add(state.ready, at - state.since)
    if (at > state.since) state.since = at
    const { inFlight, readyCount } = session
    state.ready = readyState(readyCount, inFlight)
    channel.inFlight += inFlight - state.inFlight
    state.inFlight = inFlight
    if (channel.inFlight > channel.maxInFlight) channel.maxInFlight = channel.inFlight
  }

  #topicOf(name: string): TopicStats {
    if (this.#topic?.topic === name) return this.#topic
    this.#topic = this.topics.get(name)
    if (this.#topic === undefined) {
      this.#topic = new TopicStats(name)
      this.topics.set(name, this.#topic)
    }
    return this.#topic
  }

  #join({ topic, channel }: NsqEvent): ChannelStats {
    const key = `${topic}/${channel}`
    const stats = this.channels.get(key) ?? new ChannelStats(topic, channel)
    this.channels.set(key, stats)
    stats.consumers++
    return stats
  }

  #clientOf({ connection, identity }: SessionState): ClientStats {
    const isFull = this.clients.size >= MAX_CLIENTS
    const name = identity?.clientId ?? ''
    const { host } = connection.client
    const known = this.clients.get(`${name} ${host}`)
    if (known !== undefined) return known
    const key = isFull ? 'others' : `${name} ${host}`
    const client =
      this.clients.get(key) ?? new ClientStats(isFull ? 'others' : name, isFull ? '' : host)
    this.clients.set(key, client)
    return client
  }

  #failed({ reason, text }: NsqEvent): void {
    const code = this.errors.size < MAX_ERROR_CODES || this.errors.has(reason) ? reason : 'others'
    const known = this.errors.get(code) ?? { code, count: 0, latest: '' }
    known.count++
    known.latest = text
    this.errors.set(code, known)
  }
}

/**
 * Retracts a timeout (1) or restores it (-1). nsqd accepts a late FIN or REQ until its next timeout scan, and responds
 * with an error after that.
 */
function retractTimeout({ channel, client }: ConnectionStats, change: 1 | -1): void {
  client.timedOut -= change
  if (channel === undefined) return
  channel.timedOut -= change
  channel.retractedTimeouts += change
}
