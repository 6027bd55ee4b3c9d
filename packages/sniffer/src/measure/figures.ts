import { Durations } from './durations.ts'
import { ReadyTime } from './ready-time.ts'

export class TopicFigures {
  readonly topic: string
  publishes = 0
  messages = 0
  bytes = 0
  refused = 0
  /** From a publish to its OK. */
  readonly answer = new Durations()

  constructor(topic: string) {
    this.topic = topic
  }

  reset(): void {
    this.publishes = 0
    this.messages = 0
    this.bytes = 0
    this.refused = 0
    this.answer.clear()
  }
}

export class ChannelFigures {
  readonly topic: string
  readonly channel: string
  delivered = 0
  /** Deliveries of messages that had been delivered before. */
  again = 0
  finished = 0
  requeued = 0
  touched = 0
  timedOut = 0
  /** Timeouts that are in doubt: a FIN or REQ came after them, and so far no error. */
  doubtful = 0
  bytes = 0
  consumers = 0
  inFlight = 0
  mostInFlight = 0
  /** From a delivery to its FIN. */
  readonly finish = new Durations()
  /** From the publish to a delivery. */
  readonly age = new Durations()
  readonly ready = new ReadyTime()

  constructor(topic: string, channel: string) {
    this.topic = topic
    this.channel = channel
  }

  /** Forgets what has happened, but not how things are. */
  reset(): void {
    this.delivered = 0
    this.again = 0
    this.finished = 0
    this.requeued = 0
    this.touched = 0
    this.timedOut = 0
    this.bytes = 0
    this.mostInFlight = this.inFlight
    this.finish.clear()
    this.age.clear()
    this.ready.reset()
  }
}

/** All connections of one program on one machine. */
export class ClientFigures {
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
