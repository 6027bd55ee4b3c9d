// A restored stream must have the same backlog as its node after a restart, whatever clients and operators did and wherever
// records were fragmented, copied, purged, delayed or damaged.
// Run: node packages/cluster/dist/test/replication/reading/reader.schedules.js [rounds] [first seed]

import assert from 'node:assert/strict'

import { ManualClock, MemoryFiles } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { longRunSeed, Random } from '@tsq/testing'

import { StreamReader } from '../../../src/replication/reading/reader.ts'
import { ReplicatedBroker } from '../replicated-broker.ts'
import { allPending } from '../pending.ts'
import { doSomething, impatientClock } from '../random-use.ts'
import { UnsteadyStreams } from '../stream/unsteady-streams.ts'

const STREAM_NAME = '7_aaaaaaaa'
const ADOPTED = '/data/adopted'
const MAX_STEPS = 150
export const NO_WATCHER = { read: () => undefined, clear: () => undefined }

/** A node that was used for a while and then killed. */
class KilledNode {
  readonly replicaStreams: UnsteadyStreams
  readonly copied: ReplicatedBroker
  readonly #random: Random
  /** The number after the last record of its stream. */
  end = 0

  constructor(random: Random) {
    this.#random = random
    this.replicaStreams = new UnsteadyStreams(random)
    this.copied = new ReplicatedBroker(this.replicaStreams, STREAM_NAME, random)
  }

  async use(): Promise<void> {
    const { copied, replicaStreams } = this
    const random = this.#random
    await replicaStreams.create(STREAM_NAME, 7, 'key')
    for (let i = random.below(MAX_STEPS); i > 0; i--) {
      doSomething(copied.broker, random)
      if (random.chance(0.1)) copied.write()
      if (random.chance(0.03)) copied.copyForward(random.next())
      if (!random.chance(0.02)) continue
      // Only as far as the local disk has synced.
      const needed = Math.min(copied.rewriteAll(), copied.synced + 1)
      if (random.chance(0.5)) await replicaStreams.purge(STREAM_NAME, needed)
      else replicaStreams.late = () => replicaStreams.purge(STREAM_NAME, needed)
    }
    copied.broker.run()
    this.end = copied.write() + 1
  }

  reader(files: MemoryFiles): StreamReader {
    const context = { replicaStreams: this.replicaStreams, files, clock: impatientClock() }
    return new StreamReader(STREAM_NAME, context, NO_WATCHER, new AbortController().signal)
  }

  /** The backlog that every restore must produce. */
  check(options: { dataPath?: string }, files: MemoryFiles): readonly string[] {
    const restarted = this.copied.broker.afterKill()
    const clock = new ManualClock(this.copied.broker.clock.wallMs())
    const reopened = new MemoryBroker(options, files, clock)
    const { notes } = reopened
    // Segments that all channels had finished may have been deleted before a checkpoint recorded that, even between older ones.
    const logs = new Map(restarted.list().map(({ own }) => [own.epoch, own.log]))
    const segments = new Map([...logs].map(([epoch, log]) => [epoch, log.segmentRanges()]))
    const isThere = (epoch: number, sequence: number): boolean => {
      const ranges = segments.get(epoch) ?? []
      const end = ranges.at(-1)?.[1] ?? logs.get(epoch)?.firstSequence ?? 0
      return sequence >= end || ranges.some(([from, to]) => sequence >= from && sequence < to)
    }
    assert.deepEqual(allPending(reopened, isThere), allPending(restarted, isThere))
    return notes
  }
}

/** Another node restores the stream of a dead one. */
export async function adopt(random: Random): Promise<void> {
  const node = new KilledNode(random)
  await node.use()
  const files = new MemoryFiles(impatientClock())
  const dataPath = `${ADOPTED}/${STREAM_NAME}`
  await node.reader(files).readInto(dataPath, node.end)
  assert.equal(files.openCount, 0)
  assert.deepEqual(files.list(ADOPTED), [STREAM_NAME])
  assert.deepEqual(node.check({ dataPath }, files), [])
}

/** The node starts again after a power cut, and reads what its disk has lost. */
export async function complete(random: Random): Promise<void> {
  const node = new KilledNode(random)
  await node.use()
  const { broker, synced } = node.copied
  const files = broker.files.afterPowerCut({
    contentLeft: (_, content, syncedBytes) =>
      content.subarray(0, random.pick([syncedBytes, random.between(syncedBytes, content.length)])),
    isEntryKept: () => random.chance(0.5),
  })
  files.clock = impatientClock()
  await node.reader(files).complete('/data', synced + 1, node.end)
  assert.equal(files.openCount, 0)
  node.check({}, files)
}

export async function run(rounds: number, firstSeed: number): Promise<void> {
  for (let seed = firstSeed; seed < firstSeed + rounds; seed++) {
    for (const round of [adopt, complete]) {
      try {
        await round(new Random(seed))
      } catch (error) {
        throw new Error(`${round.name}, seed ${seed}: ${(error as Error).message}`, {
          cause: error,
        })
      }
    }
  }
}

if (process.argv[1] === import.meta.filename) {
  const [rounds = '10000', seed = String(longRunSeed())] = process.argv.slice(2)
  await run(Number(rounds), Number(seed))
  console.log(`${rounds} rounds from seed ${seed}: nothing lost, nothing doubled`)
}
