import assert from 'node:assert/strict'

import type { Channel } from '../../src/channel/channel.ts'
import type { Replicator } from '../../src/log/replicator.ts'
import type { Topic } from '../../src/topic/topic.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { ManualBroker } from './manual-broker.ts'
import type { Consumer, ConsumerSettings } from './consumer.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'

/** A broker on in-memory files, with a topic `t` and a channel `c` by default. */
export class MemoryBroker extends ManualBroker {
  readonly files: MemoryFiles
  readonly #options: Partial<BrokerOptions>

  constructor(
    options: Partial<BrokerOptions> = {},
    files = new MemoryFiles(new ManualClock()),
    clock = new ManualClock(),
    replicator?: Replicator,
  ) {
    super(files, options, clock, replicator)
    this.files = files
    this.#options = options
  }

  /** Shuts down gracefully and restarts `downMs` later. */
  async reopen(downMs = 0, options = this.#options): Promise<MemoryBroker> {
    await this.close()
    this.clock.advance(downMs)
    return new MemoryBroker(options, this.files, this.clock)
  }

  /** Starts a second broker on a copy of the files, as after a kill. */
  afterKill(): MemoryBroker {
    return new MemoryBroker(this.#options, this.files.clone(), new ManualClock(this.clock.wallMs()))
  }

  get t(): Topic {
    return this.topic('t')
  }

  get c(): Channel {
    return this.channel('t', 'c')
  }

  consume(channel = 'c', settings: ConsumerSettings = {}): Consumer {
    return this.subscribe('t', channel, settings)
  }

  /** Publishes the bodies one by one and runs the turn. */
  pub(...bodies: string[]): void {
    for (const body of bodies) this.publish('t', body)
    this.run()
  }

  /** Publishes the bodies as one batch and runs the turn. */
  mpub(bodies: readonly string[]): void {
    this.publishMany('t', bodies)
    this.run()
  }

  dpub(body: string, delayMs: number): void {
    this.publish('t', body, delayMs)
    this.run()
  }

  /** First sequence numbers of all segments. */
  segments(): number[] {
    return this.files
      .allFiles()
      .filter((file) => file.endsWith('.log'))
      .map((file) => Number.parseInt(file.slice(file.lastIndexOf('/') + 1), 10))
  }
}

/** Creates a broker whose topic `t` has these settings in the configuration file. */
export function withSettings(settings: object, options: Partial<BrokerOptions> = {}): MemoryBroker {
  return new MemoryBroker({ topics: [{ match: 't', ...settings }], ...options })
}

export function withChannels(...names: readonly string[]): MemoryBroker {
  const broker = new MemoryBroker()
  for (const name of names) broker.channel('t', name)
  return broker
}

/** Consumes the dead letters of channel `c`, and returns their bodies. */
export function deadLetters(broker: MemoryBroker): string[] {
  const consumer = broker.subscribe('t.c.dead', 'kept')
  broker.run()
  return consumer.takeBodies()
}

/** Asserts that every message of channel `c` is counted in exactly one state. */
export function assertCountsAddUp(broker: MemoryBroker): void {
  const stats = broker.c.stats()
  const pending = stats.depth + stats.inFlightCount + stats.deferredCount
  const settled = stats.finishCount + stats.droppedCount + stats.expiredCount
  assert.equal(stats.messageCount, pending + settled)
}
