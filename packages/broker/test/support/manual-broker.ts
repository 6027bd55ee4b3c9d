// A broker on in-memory files, without sockets. Turns and time advance only when a test asks.

import { setImmediate as turn } from 'node:timers/promises'

import { type ChannelName, type TopicName, withHeaders, writeUint32 } from '@tsq/protocol'
import { seededRandom } from '@tsq/testing'

import type { Channel } from '../../src/channel/channel.ts'
import type { Replicator } from '../../src/log/replicator.ts'
import type { Topic } from '../../src/topic/topic.ts'
import { BROKER_DEFAULTS, type BrokerOptions } from '../../src/settings/options.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { Broker } from '../../src/broker.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import type { LogFiles } from '../../src/log/files.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { Consumer, type ConsumerSettings, type Delivery } from './consumer.ts'
import { FaultyFiles } from './faulty-files.ts'

export const DATA_PATH = '/data'

/** Identifies a publish, for looking up its outcome later. */
export interface PublishTicket {
  readonly bodies: readonly string[]
  /** The first sequence number that must be acknowledged. */
  readonly from: number
  /** The sequence number after its last message. */
  readonly end: number
}

/** A broker that does work only in `run` and `advance`. */
export class ManualBroker extends Broker {
  declare readonly clock: ManualClock
  /** The warnings and errors that it has logged. */
  readonly notes: string[]
  /** The errors among {@link notes}. */
  readonly errors: string[]
  /** Whether an internal error is logged, as in nsqd, instead of failing the test. */
  logsInternalErrors = false

  constructor(
    files: LogFiles & Pick<MemoryFiles, 'clock'>,
    options: Partial<BrokerOptions> = {},
    clock = new ManualClock(),
    replicator?: Replicator,
    pool?: ChunkPool,
  ) {
    const notes: string[] = []
    const errors: string[] = []
    const error = (text: string): void => {
      notes.push(text)
      errors.push(text)
    }
    files.clock = clock
    super(
      // Unsynced, so that a publish is confirmed by the turn that the test runs.
      { ...BROKER_DEFAULTS, ackAfter: 'write', dataPath: DATA_PATH, nodeId: 7, ...options },
      {
        files,
        clock,
        random: seededRandom(),
        replicator,
        pool,
        logger: { info() {}, warn: (text) => notes.push(text), error },
      },
    )
    this.clock = clock
    this.notes = notes
    this.errors = errors
  }

  override topic(name: string, isUnlisted = false): Topic {
    return super.topic(name as TopicName, isUnlisted)
  }

  channel(topic: string, name: string): Channel {
    return this.topic(topic).channel(name as ChannelName)
  }

  /** Publishes a message, which is committed at the end of the turn. */
  publish(topicName: string, body: string, delayMs = 0, headers?: object): PublishTicket {
    const topic = this.topic(topicName)
    const source = Buffer.from(body, 'latin1')
    let from: number
    if (headers === undefined) {
      from = topic.intake.publish(source, 0, source.length, delayMs)
    } else {
      const message = withHeaders(Buffer.from(JSON.stringify(headers)), source)
      from = topic.intake.publishWithHeaders(message, 0, message.length, delayMs)
    }
    return { bodies: [body], from, end: topic.endSequence }
  }

  publishMany(topicName: string, bodies: readonly string[]): PublishTicket {
    const topic = this.topic(topicName)
    const parts: Buffer[] = []
    let bodyBytes = 0
    for (const body of bodies) {
      const size = Buffer.alloc(4)
      writeUint32(size, 0, body.length)
      parts.push(size, Buffer.from(body, 'latin1'))
      bodyBytes += body.length
    }
    const from = topic.intake.publishMany(Buffer.concat(parts), 0, bodies.length, bodyBytes)
    return { bodies, from, end: topic.endSequence }
  }

  /** Publishes a message, runs the turn, and returns the outcome. */
  publishAndRun(topic: string, body: string): string {
    const ticket = this.publish(topic, body)
    this.run()
    return this.outcome(topic, ticket)
  }

  /** Returns `pending`, `acknowledged` or the error message. */
  outcome(topic: string, { from, end }: PublishTicket): string {
    const outcome = this.topic(topic).intake.outcomeOf(from, end)
    return outcome instanceof PublishFailure ? outcome.message : outcome
  }

  /** Subscribes a new consumer. It gets waiting messages when the turn runs. */
  subscribe(topic: string, channel: string, settings?: ConsumerSettings): Consumer {
    return new Consumer(this.channel(topic, channel), settings)
  }

  /** Runs all pending work without advancing time. */
  run(): void {
    this.clock.run()
  }

  /** Advances the clock and runs all resulting work. */
  advance(ms: number): void {
    this.clock.advance(ms)
    this.clock.run()
  }

  /**
   * Like {@link advance}, but runs the work of each timer before the next one fires.
   *
   * @param isDone asked after each callback, to end early.
   */
  pass(ms: number, isDone = (): boolean => false): void {
    const { clock } = this
    const endMs = clock.now() + ms
    while (!isDone()) {
      if (clock.step()) continue
      if (clock.now() >= endMs) return
      clock.advance(Math.max(Math.min(clock.nextMs, endMs) - clock.now(), 0))
    }
  }

  override onDefect(error: unknown): void {
    if (!this.logsInternalErrors) throw error
    super.onDefect(error)
  }

  /** Shuts down gracefully. @param stepMs how much time passes between turns, for a disk with latency. */
  override async close(stepMs = 0): Promise<void> {
    const closing = { isDone: false }
    const closed = super.close().finally(() => (closing.isDone = true))
    while (!closing.isDone) {
      this.clock.run()
      this.pass(stepMs)
      await turn()
    }
    await closed
  }
}

/** Subscribes a consumer that never responds, and returns its deliveries, including deferred messages. */
export function drain(broker: ManualBroker, topic: string, channel: string): Delivery[] {
  const consumer = broker.subscribe(topic, channel)
  broker.run()
  // Long enough for the messages that the tests defer, too short for a delivery to time out.
  broker.advance(30_000)
  return consumer.deliveries
}

/** The bodies, sorted. */
export function bodiesOf(received: readonly Delivery[]): string[] {
  return received.map(({ body }) => body).toSorted()
}

/** An in-memory file system with an empty data path. */
export function freshFiles(): MemoryFiles {
  const files = new MemoryFiles(new ManualClock())
  files.makeFolder(DATA_PATH)
  files.syncFolder('/')
  return files
}

export const TOPIC = 'orders'
export const CHANNEL = 'billing'
export const TOPIC_FOLDER = `${DATA_PATH}/topics/${TOPIC}`

/** The topic's files with this suffix, oldest segment first. */
export function filesOf(files: MemoryFiles, suffix: string): string[] {
  return files
    .allFiles()
    .filter((file) => file.startsWith(`${TOPIC_FOLDER}/`) && file.endsWith(suffix))
}

export interface FaultyBroker {
  readonly files: MemoryFiles
  /** Wraps `files`. The broker uses this one. */
  readonly faulty: FaultyFiles
  readonly broker: ManualBroker
}

/** Starts a broker with `TOPIC` and `CHANNEL` on a file system that can be made to fail. */
export function faultyBroker(options: Partial<BrokerOptions> = {}): FaultyBroker {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty, options)
  broker.channel(TOPIC, CHANNEL)
  return { files, faulty, broker }
}
