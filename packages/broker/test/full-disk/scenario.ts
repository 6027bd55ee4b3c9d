// Fills a disk, consumes with some messages failing, and publishes again. Invariants:
//
// 1. Every acknowledged message is finished or becomes a dead letter, and publishes are accepted
//    again, without help. The one exception is a disk without any room for the first step of
//    compaction (no-room.test.ts): there, freeing what the log asks for is enough.
// 2. A key's messages are finished in order.
// 3. With the reserve and no other program, the file system refuses no write.
// 4. A crash at any change to a segment loses no message.
//
// steps.ts looks closer at each step of compaction, also on disks that need outside help.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { CHANNEL, DATA_PATH, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import type { Change, RecordingFiles } from '../support/recording-files.ts'
import { BLOCK_BYTES, FiniteDisk } from './finite-disk.ts'

const KIB = 1024
const KEYS = 20
const DEAD = `${TOPIC}.${CHANNEL}.dead`
const MAX_IDLE_SECONDS = 30
const MAX_CRASHES = 6

interface Options {
  /** The size of the disk, or else random. */
  readonly diskKib?: number
  /** With at most this many free blocks, compaction may need the operator to free space. */
  readonly excusedBlocks?: number
}

/** Returns how many messages were published. */
export async function runScenario(seed: number, options: Options = {}): Promise<number> {
  const scenario = new Scenario(new Random(seed), options)
  try {
    return await scenario.run()
  } catch (cause) {
    throw new Error(`seed ${seed}: ${JSON.stringify(scenario.plan)}`, { cause })
  }
}

interface Plan {
  readonly diskBytes: number
  readonly filledBy: 'publishers' | 'a release without a reserve' | 'another program'
  readonly keyed: { readonly order_by?: string; readonly fair_by?: string }
  readonly failingShare: number
  readonly maxBatch: number
  readonly restarts: boolean
  readonly options: Partial<BrokerOptions>
}

function planOf(random: Random, diskKib = random.pick([2_048, 3_072])): Plan {
  const diskBytes = diskKib * KIB
  const filledBy = random.pick([
    'publishers',
    'a release without a reserve',
    'another program',
  ] as const)
  return {
    diskBytes,
    filledBy,
    keyed: random.pick([{}, { order_by: 'json:/key' }, { fair_by: 'json:/key' }]),
    failingShare: random.pick([0, 0.01, 0.2, 0.2]),
    maxBatch: random.pick([1, 3, 40, 300]),
    restarts: random.chance(0.5),
    options: {
      maxBytesPerFile: random.pick([100 * KIB, diskBytes / 4, 100 * diskBytes]),
      ackAfter: random.pick(
        filledBy === 'publishers'
          ? (['memory', 'write', 'fsync'] as const)
          : (['write', 'fsync'] as const),
      ),
    },
  }
}

interface Crash {
  readonly files: RecordingFiles
  readonly pending: readonly number[]
  readonly wallMs: number
}

class Scenario {
  readonly plan: Plan
  readonly #random: Random
  readonly #disk: FiniteDisk
  readonly #excusedBlocks: number
  /** Acknowledged and not finished. */
  readonly #pending = new Set<number>()
  readonly #failing = new Set<number>()
  readonly #lastOfKey = new Map<number, number>()
  readonly #crashes: Crash[] = []
  #changes = 0
  #mostFreeBytes = 0
  #published = 0
  #broker: ManualBroker

  constructor(random: Random, { diskKib, excusedBlocks = 0 }: Options) {
    this.#excusedBlocks = excusedBlocks
    this.plan = planOf(random, diskKib)
    this.#random = random
    this.#disk = new FiniteDisk(this.plan.diskBytes)
    this.#broker = this.#start(this.plan.filledBy === 'a release without a reserve' ? 0 : -1)
  }

  async run(): Promise<number> {
    const { filledBy, restarts, maxBatch } = this.plan
    this.#broker.channel(TOPIC, CHANNEL)
    while (this.#publish(this.#random.between(1, maxBatch)));
    while (this.#publish(1));
    assert.match(this.#broker.failure()?.message ?? '', /ENOSPC/)
    this.#broker.advance(3_000)
    if (filledBy !== 'publishers') this.#disk.fillUp()
    if (restarts || filledBy === 'a release without a reserve') await this.#restart()
    this.#disk.onChange = (change) => {
      this.#mostFreeBytes = Math.max(this.#mostFreeBytes, this.#disk.space().freeBytes)
      this.#mayCrash(change)
    }
    if (restarts) {
      this.#consume(this.#random.below(this.#published))
      await this.#restart()
    }
    this.#consume(Infinity)
    this.#broker.advance(3_000)
    assert.deepEqual(this.#pending, this.#failing)
    assert.deepEqual(new Set(read(this.#broker, DEAD, 'kept')), this.#failing)
    assert.ok(this.#publish(10), 'publishes are accepted again')
    assert.equal(this.#broker.failure(), undefined)
    if (filledBy === 'publishers') assert.equal(this.#disk.refusals, 0)
    for (const crash of this.#crashes) assertRecovers(crash)
    return this.#published
  }

  #start(diskReserve = -1): ManualBroker {
    const topics = [{ match: TOPIC, max_attempts: 2, ...this.plan.keyed }]
    return new ManualBroker(this.#disk, { ...this.plan.options, topics, diskReserve })
  }

  async #restart(): Promise<void> {
    await this.#broker.close()
    this.#broker = this.#start()
  }

  /** Returns whether they were acknowledged. */
  #publish(count: number): boolean {
    const numbers = Array.from({ length: count }, () => this.#published++)
    const bodies = numbers.map((n) =>
      JSON.stringify({ n, key: n % KEYS, text: 'x'.repeat(this.#random.between(400, 1_400)) }),
    )
    try {
      const ticket = this.#broker.publishMany(TOPIC, bodies)
      this.#broker.advance(10)
      if (this.#broker.outcome(TOPIC, ticket) !== 'acknowledged') return false
    } catch (error) {
      if (error instanceof PublishFailure) return false
      throw error
    }
    for (const n of numbers) {
      this.#pending.add(n)
      if (this.#random.chance(this.plan.failingShare)) this.#failing.add(n)
    }
    return true
  }

  /** Responds to about `count` deliveries, or until the channel is empty. */
  #consume(count: number): void {
    const broker = this.#broker
    const consumer = broker.subscribe(TOPIC, CHANNEL, { readyCount: this.#random.pick([5, 200]) })
    let idleSeconds = 0
    while (consumer.channel.own.pendingCount > 0 && consumer.deliveries.length < count) {
      broker.advance(idleSeconds > 0 ? 1_000 : this.#random.pick([0, 5, 50]))
      const deliveries = consumer.take()
      idleSeconds = deliveries.length > 0 ? 0 : idleSeconds + 1
      if (idleSeconds === MAX_IDLE_SECONDS && this.#hasNoRoomToBegin) {
        const [, mebibytes] =
          /until df shows (\d+) MiB available/.exec(broker.notes.join()) ?? assert.fail('no advice')
        this.#disk.foreignBytes -= Number(mebibytes) * KIB * KIB
        idleSeconds = 1
      }
      assert.ok(
        idleSeconds < MAX_IDLE_SECONDS,
        `stuck with ${consumer.channel.own.pendingCount} messages`,
      )
      for (const delivery of deliveries) {
        const n = numberOf(delivery)
        if (this.#failing.has(n)) consumer.requeue(delivery, 0)
        else if (consumer.finish(delivery) === 'done') this.#finished(n)
      }
    }
    consumer.leave()
  }

  /** The disk has no ballast and no index file, and has had at most the excused blocks free since it filled. */
  get #hasNoRoomToBegin(): boolean {
    return (
      this.plan.filledBy === 'a release without a reserve' &&
      Math.max(this.#mostFreeBytes, this.#disk.space().freeBytes) <=
        this.#excusedBlocks * BLOCK_BYTES &&
      !this.#disk.list(`${DATA_PATH}/topics/${TOPIC}`).some((name) => name.endsWith('.index'))
    )
  }

  #finished(n: number): void {
    if (!this.#pending.delete(n)) {
      assert.ok(this.plan.restarts && this.plan.filledBy !== 'publishers', `${n} is a duplicate`)
    } else if (this.plan.keyed.order_by !== undefined) {
      assert.ok(n > (this.#lastOfKey.get(n % KEYS) ?? -1), `${n} is out of order`)
      this.#lastOfKey.set(n % KEYS, n)
    }
  }

  /** Keeps a sample of the states in which compaction could be interrupted. */
  #mayCrash({ kind, file }: Change): void {
    if (!file.includes(`/${TOPIC}/`) || !file.endsWith('.log') || kind === 'remove') return
    const at = this.#changes < MAX_CRASHES ? this.#changes : this.#random.below(this.#changes)
    this.#changes += 1
    if (at >= MAX_CRASHES) return
    const isCut = this.plan.options.ackAfter === 'fsync' && this.#random.chance(0.7)
    const files = isCut
      ? this.#disk.afterPowerCut(this.#random, this.#random.chance(0.5))
      : this.#disk.afterKill()
    this.#crashes[at] = { files, pending: [...this.#pending], wallMs: this.#broker.clock.wallMs() }
  }
}

function assertRecovers({ files, pending, wallMs }: Crash): void {
  const broker = new ManualBroker(files, {}, new ManualClock(wallMs))
  let end = 0
  for (const { firstSequence, endSequence } of broker.topic(TOPIC).log.segments!.list) {
    assert.ok(firstSequence >= end, 'segments do not overlap')
    end = endSequence
  }
  const found = new Set([...read(broker, TOPIC, CHANNEL), ...read(broker, DEAD, 'kept')])
  assert.deepEqual(
    pending.filter((n) => !found.has(n)),
    [],
    'a crash loses nothing',
  )
}

function read(broker: ManualBroker, topic: string, channel: string): number[] {
  if (broker.find(topic) === undefined) return []
  const consumer = broker.subscribe(topic, channel)
  broker.run()
  return consumer.deliveries.map(numberOf)
}

function numberOf({ body }: { readonly body: string }): number {
  return Number.parseInt(body.slice('{"n":'.length), 10)
}
