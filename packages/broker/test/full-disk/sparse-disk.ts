// A random full disk with a sparse segment, which compaction must shrink without help.

import type { Random } from '@tsq/testing'

import type { BrokerOptions } from '../../src/settings/options.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import { CHANNEL, DATA_PATH, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'

const KIB = 1024
const FOLDER = `${DATA_PATH}/topics/${TOPIC}`

export interface Plan {
  /** The messages in the sparse segment. */
  readonly count: number
  /** With the larger size, the segment's index has several entries. */
  readonly meanBytes: number
  readonly maxBatch: number
  readonly liveShare: number
  /** How many messages a second segment has. All of them are live. */
  readonly laterCount: number
  /** Whether index files exist, which compaction can use as room and as drafts. */
  readonly hasIndexes: boolean
  readonly freeBytes: number
  /** Whether the disk refuses new files while it still takes writes, as XFS does. */
  readonly refusesFiles: boolean
  readonly ackAfter: BrokerOptions['ackAfter']
}

export function planOf(random: Random): Plan {
  const refusesFiles = random.chance(0.35)
  const plan = {
    count: random.between(35, 70),
    maxBatch: random.pick([1, 1, 4, 12, 1_000, 1_000]),
    meanBytes: random.pick([1_000, 1_000, 1_000, 2_500]),
    liveShare: random.pick([0.1, 0.2, 0.3]),
    laterCount: random.pick([0, 0, 3]),
    hasIndexes: random.chance(0.4),
    freeBytes: random.pick(refusesFiles ? [0, 8] : [0, 0, 4, 8, 40]) * KIB,
    refusesFiles,
    ackAfter: random.pick(['write', 'fsync'] as const),
  }
  // Messages are moved in place only if the batches are small and there is no room at all.
  const noRoom = { maxBatch: 1, hasIndexes: false, freeBytes: 0, refusesFiles: false }
  return random.chance(0.15) ? { ...plan, ...noRoom } : plan
}

export class SparseDisk {
  readonly disk = new FiniteDisk(1024 * KIB)
  broker: ManualBroker
  consumer: Consumer
  /** The messages that are in flight, oldest first. All others are finished. */
  readonly live: Delivery[] = []
  readonly #plan: Plan

  /** Everything is synced when this returns, and the disk still has room. */
  constructor(plan: Plan, random: Random) {
    this.#plan = plan
    const broker = this.#start()
    this.broker = broker
    this.consumer = broker.subscribe(TOPIC, CHANNEL, { msgTimeoutMs: 600_000 })
    let published = 0
    for (const end of [plan.count, plan.count + plan.laterCount]) {
      while (published < end) {
        const length = Math.min(random.between(1, plan.maxBatch), end - published)
        const body = (_: unknown, i: number): string =>
          `${published + i}`.padEnd(plan.meanBytes + random.between(-400, 400))
        broker.publishMany(TOPIC, Array.from({ length }, body))
        broker.advance(200)
        published += length
      }
      broker.topic(TOPIC).log.seal()
    }
    broker.pass(3_000)
    this.#writeBack(DATA_PATH)
    for (const delivery of this.consumer.take()) {
      const isLive = numberOf(delivery) >= plan.count || random.chance(plan.liveShare)
      if (isLive) this.live.push(delivery)
      else this.consumer.finish(delivery)
    }
  }

  #start(): ManualBroker {
    return new ManualBroker(this.disk, { ackAfter: this.#plan.ackAfter, diskReserve: 256 * KIB })
  }

  /** Replaces the broker by one that has no message in memory, and so must read each from the disk. */
  restart(): void {
    this.broker.topic(TOPIC).own.saver.saveAll()
    this.disk.closeAll()
    this.broker = this.#start()
    this.consumer = this.broker.subscribe(TOPIC, CHANNEL, { readyCount: 0 })
    this.#writeBack(DATA_PATH)
  }

  /** Syncs a folder and all that is in it, as the kernel does in time. */
  #writeBack(folder: string): void {
    const { disk } = this
    for (const name of disk.list(folder)) {
      const file = `${folder}/${name}`
      if (disk.list(file).length > 0) {
        this.#writeBack(file)
        continue
      }
      const descriptor = disk.open(file, 'read')
      disk.sync(descriptor)
      disk.close(descriptor)
    }
    disk.syncFolder(folder)
  }

  /** Another program takes the free space. */
  fill(): void {
    const { disk } = this
    const { hasIndexes, freeBytes, refusesFiles } = this.#plan
    for (const name of disk.list(FOLDER)) {
      if (!hasIndexes && name.endsWith('.index')) disk.remove(`${FOLDER}/${name}`)
    }
    disk.fillUp()
    disk.unusableBytes = refusesFiles ? 20 * KIB : 0
    disk.bytesToCreate = refusesFiles ? 80 * KIB : 0
    disk.foreignBytes -= freeBytes + disk.unusableBytes
  }

  /** Lets the broker notice the full disk, and free what it can. */
  compact(): void {
    this.broker.reserve.check()
    this.broker.pass(3_000)
  }
}

export function numberOf({ body }: { readonly body: string }): number {
  return Number.parseInt(body, 10)
}
