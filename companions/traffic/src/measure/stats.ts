import { Durations } from './durations.ts'
import { ReadyTime } from './ready-time.ts'

export class TopicStats {
  readonly topic: string
  publishes = 0
  messages = 0
  bytes = 0
  refused = 0
  /** From a publish to its OK. */
  readonly okLatency = new Durations()

  constructor(topic: string) {
    this.topic = topic
  }

  reset(): void {
    this.publishes = 0
    this.messages = 0
    this.bytes = 0
    this.refused = 0
    this.okLatency.clear()
  }
}

export class ChannelStats {
  readonly topic: string
  readonly channel: string
  delivered = 0
  /** Redeliveries. */
  redelivered = 0
  finished = 0
  requeued = 0
  touched = 0
  timedOut = 0
  /** Timeouts that were retracted because a FIN or REQ followed, and nsqd has not rejected it so far. */
  retractedTimeouts = 0
  bytes = 0
  consumers = 0
  inFlight = 0
  maxInFlight = 0
  /** From a delivery to its FIN. */
  readonly finish = new Durations()
  /** From the publish to a delivery. */
  readonly age = new Durations()
  readonly ready = new ReadyTime()

  constructor(topic: string, channel: string) {
    this.topic = topic
    this.channel = channel
  }

  /** Resets the counters and keeps the gauges. */
  reset(): void {
    this.delivered = 0
    this.redelivered = 0
    this.finished = 0
    this.requeued = 0
    this.touched = 0
    this.timedOut = 0
    this.bytes = 0
    this.maxInFlight = this.inFlight
    this.finish.clear()
    this.age.clear()
    this.ready.reset()
  }
}

/** All connections with the same client id and host. */
export class ClientStats {
  /** Its client id, if it has one. */
  readonly name: string
  readonly host: string
  connections = 0
  published = 0
  delivered = 0
  errors = 0
  timedOut = 0
  /** From a delivery to its FIN. */
  finishes = 0
  finishSum = 0
  finishMax = 0
  /** Microseconds from a heartbeat to its NOP. */
  slowestHeartbeat = 0

  constructor(name: string, host: string) {
    this.name = name
    this.host = host
  }
}
