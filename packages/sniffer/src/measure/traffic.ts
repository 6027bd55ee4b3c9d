// Hot. Adds events up by topic, channel and client.

import type { EventKind, NsqEvent } from '../nsq/event.ts'
import type { Session } from '../nsq/session.ts'
import { ChannelFigures, ClientFigures, TopicFigures } from './figures.ts'
import { MostAttempts } from './most-attempts.ts'
import { readyState, UNKNOWN } from './ready-time.ts'

/** Clients beyond this many are counted as one. */
const MAX_CLIENTS = 10_000
const MAX_ERROR_CODES = 100

/** What a connection counts for. */
interface Place {
  client: ClientFigures
  channel: ChannelFigures | undefined
  inFlight: number
  /** Which state of its RDY count the time since `since` belongs to. */
  ready: number
  since: number
}

export interface ErrorFigures {
  readonly code: string
  count: number
  /** The text of the latest. */
  latest: string
}

export class Traffic {
  readonly topics = new Map<string, TopicFigures>()
  readonly channels = new Map<string, ChannelFigures>()
  readonly clients = new Map<string, ClientFigures>()
  readonly errors = new Map<string, ErrorFigures>()
  readonly mostAttempts = new MostAttempts()
  /** Bytes that were not captured, and bytes that nobody could make sense of. */
  missingBytes = 0
  skippedBytes = 0
  firstAt = Number.NaN
  lastAt = Number.NaN
  connections = 0

  /** Weak, since a filter may keep the end of a connection from here. */
  readonly #places = new WeakMap<Session, Place>()
  #session: Session | undefined
  #place!: Place
  #topic: TopicFigures | undefined
  /** What doesn't happen for every message. */
  readonly #rare: Readonly<Partial<Record<EventKind, (event: NsqEvent, place: Place) => void>>> = {
    identify: ({ session }, place) => {
      place.client.connections--
      place.client = this.#clientOf(session)
      place.client.connections++
    },
    sub: (event, place) => {
      place.channel ??= this.#join(event)
      place.since = event.at
    },
    req: ({ isLate }, place) => {
      if (isLate) doubt(place, 1)
      if (place.channel !== undefined) place.channel.requeued++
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
    error: (event, place) => {
      place.client.errors++
      const isProof = event.reason === 'E_FIN_FAILED' || event.reason === 'E_REQ_FAILED'
      if (isProof && (place.channel?.doubtful ?? 0) > 0) doubt(place, -1)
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
      this.#places.delete(session)
      this.#session = undefined
    },
  }

  event(event: NsqEvent): void {
    const { kind, session, at } = event
    if (Number.isNaN(this.firstAt)) this.firstAt = at
    // A timeout is told later than it happened.
    if (!(at < this.lastAt)) this.lastAt = at
    // Who was there before the capture is known after this.
    if (kind === 'open' && session.connection.isMidStream) return
    if (session !== this.#session) this.#turnTo(session, at)
    const place = this.#place
    const { channel, client } = place
    if (channel !== undefined) this.#passTime(place, channel, session, at)
    if (kind === 'deliver') this.#delivered(event, place)
    else if (kind === 'fin') this.#finished(event, place)
    else if (kind === 'pub') this.#published(event, client)
    else if (kind !== 'ok') this.#rare[kind]?.(event, place)
    else if (event.count > 0) this.#topicOf(event.topic).answer.recordUs(event.latency)
  }

  /** Forgets what has happened, but not how things are. */
  reset(): void {
    for (const topic of this.topics.values()) topic.reset()
    for (const channel of this.channels.values()) channel.reset()
    this.missingBytes = 0
    this.skippedBytes = 0
    this.firstAt = Number.NaN
  }

  #delivered(event: NsqEvent, place: Place): void {
    place.client.delivered++
    // Its subscription may have been looked up since.
    if (place.channel !== undefined && place.channel.topic !== event.topic)
      this.#rejoin(event, place)
    // The SUB of a connection that was open before the capture was not seen.
    const channel = (place.channel ??= this.#join(event))
    channel.delivered++
    channel.bytes += event.bytes
    channel.age.recordUs(event.age)
    if (event.attempts === 1) return
    channel.again++
    this.mostAttempts.add(event)
  }

  #rejoin(event: NsqEvent, place: Place): void {
    const earlier = place.channel!
    earlier.consumers--
    earlier.inFlight -= place.inFlight
    place.channel = this.#join(event)
    place.channel.inFlight += place.inFlight
  }

  #finished(event: NsqEvent, place: Place): void {
    const { latency } = event
    const { client } = place
    // A filter may have kept from here how it began.
    const channel = (place.channel ??= event.channel === '' ? undefined : this.#join(event))
    if (event.isLate) doubt(place, 1)
    if (!Number.isNaN(latency)) {
      client.finishes++
      client.finishSum += latency
      if (latency > client.finishMax) client.finishMax = latency
    }
    if (channel === undefined) return
    channel.finished++
    channel.finish.recordUs(latency)
  }

  #published(event: NsqEvent, client: ClientFigures): void {
    const topic = this.#topicOf(event.topic)
    topic.publishes++
    topic.messages += event.count
    topic.bytes += event.bytes - (event.command === 'MPUB' ? 4 + 4 * event.count : 0)
    client.published += event.count
  }

  #turnTo(session: Session, at: number): void {
    this.#session = session
    const known = this.#places.get(session)
    if (known !== undefined) {
      this.#place = known
      return
    }
    this.connections++
    const client = this.#clientOf(session)
    client.connections++
    this.#place = { client, channel: undefined, inFlight: 0, ready: UNKNOWN, since: at }
    this.#places.set(session, this.#place)
  }

  /** Counts the time since the last event for what the connection was like then. */
  #passTime(place: Place, channel: ChannelFigures, session: Session, at: number): void {
    channel.ready.add(place.ready, at - place.since)
    if (at > place.since) place.since = at
    const { inFlight, readyCount } = session
    place.ready = readyState(readyCount, inFlight)
    channel.inFlight += inFlight - place.inFlight
    place.inFlight = inFlight
    if (channel.inFlight > channel.mostInFlight) channel.mostInFlight = channel.inFlight
  }

  #topicOf(name: string): TopicFigures {
    if (this.#topic?.topic === name) return this.#topic
    this.#topic = this.topics.get(name)
    if (this.#topic === undefined) {
      this.#topic = new TopicFigures(name)
      this.topics.set(name, this.#topic)
    }
    return this.#topic
  }

  #join({ topic, channel }: NsqEvent): ChannelFigures {
    const key = `${topic}/${channel}`
    const figures = this.channels.get(key) ?? new ChannelFigures(topic, channel)
    this.channels.set(key, figures)
    figures.consumers++
    return figures
  }

  #clientOf({ connection, identity }: Session): ClientFigures {
    const isFull = this.clients.size >= MAX_CLIENTS
    const name = identity?.clientId ?? ''
    const { host } = connection.client
    const known = this.clients.get(`${name} ${host}`)
    if (known !== undefined) return known
    const key = isFull ? 'others' : `${name} ${host}`
    const client =
      this.clients.get(key) ?? new ClientFigures(isFull ? 'others' : name, isFull ? '' : host)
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

/** nsqd takes an answer that is a little late, when it hasn't looked for timeouts yet. If it doesn't, it says so. */
function doubt({ channel, client }: Place, more: 1 | -1): void {
  client.timedOut -= more
  if (channel === undefined) return
  channel.timedOut -= more
  channel.doubtful += more
}
