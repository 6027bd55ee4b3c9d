// Cuts a node's power at random file operations. Its disk and its stream must together have every
// acknowledged message.
// Run: node packages/cluster/dist/test/replication/power-cuts.js

import assert from 'node:assert/strict'

import { ManualClock, type MemoryFiles } from '@tsq/broker'
import { RecordingFiles } from '@tsq/broker/testing'
import { Random, runInParts } from '@tsq/testing'

import { MemoryStreams } from './stream/memory-streams.ts'
import { bodies as bodiesOf, pass, TestNode } from './nodes.ts'
import { takeOverStream } from './successor.ts'

const TOPIC = 't'
const CHANNELS = ['c', 'd']
const CUTS = 16
/** The average number of file operations between cuts. */
const CHANGES_A_CUT = 15
/** The node may have to wait for its old stream to be silent. */
const OPEN_MS = 10_000

/** The state at the moment of a power cut. */
interface Left {
  readonly nodeId: number
  readonly files: RecordingFiles
  readonly replicaStreams: MemoryStreams
  /** The pending messages of each channel. */
  readonly pending: ReadonlyMap<string, ReadonlySet<string>>
}

type Reader = ReturnType<TestNode['broker']['subscribe']>

function copyOf({ byName }: MemoryStreams): MemoryStreams {
  const copy = new MemoryStreams()
  for (const [name, stream] of byName) {
    copy.byName.set(name, { ...stream, records: new Map(stream.records) })
  }
  return copy
}

function nodeOn(nodeId: number, files: RecordingFiles, replicaStreams: MemoryStreams): TestNode {
  // It uses nothing that only the other files have.
  return new TestNode(nodeId, replicaStreams, files as unknown as MemoryFiles)
}

function readersOf({ broker }: Pick<TestNode, 'broker'>): ReadonlyMap<string, Reader> {
  return new Map(CHANNELS.map((name) => [name, broker.subscribe(TOPIC, name)]))
}

class Scenario {
  readonly replicaStreams = new MemoryStreams()
  readonly pending = new Map(CHANNELS.map((name) => [name, new Set<string>()]))
  readonly left: Left[] = []
  readonly #random: Random
  #bodies = 0

  constructor(random: Random) {
    this.#random = random
  }

  get isDone(): boolean {
    return this.left.length >= CUTS
  }

  /** Starts a node, and records what power cuts would leave along the way. */
  start(nodeId: number): TestNode {
    const random = this.#random
    const disk = {
      writesBeforeReplacing: random.chance(0.5),
      blockBytes: random.pick([512, 4096]),
    }
    const files = new RecordingFiles(new ManualClock(), disk)
    files.makeFolder('/data')
    files.syncFolder('/')
    files.onChange = () => {
      if (this.isDone || !random.chance(1 / CHANGES_A_CUT)) return
      const pending = new Map([...this.pending].map(([name, bodies]) => [name, new Set(bodies)]))
      const cut = files.afterPowerCut(random, true)
      this.left.push({ nodeId, files: cut, replicaStreams: copyOf(this.replicaStreams), pending })
    }
    return nodeOn(nodeId, files, this.replicaStreams)
  }

  /** Publishes a message, and waits until it is acknowledged. */
  async publish(node: TestNode): Promise<void> {
    const body = `${++this.#bodies} ${'.'.repeat(this.#random.below(800))}`
    const ticket = node.broker.publish(TOPIC, body)
    while (node.broker.outcome(TOPIC, ticket) === 'pending') await pass([node], 250)
    assert.equal(node.broker.outcome(TOPIC, ticket), 'acknowledged')
    for (const bodies of this.pending.values()) bodies.add(body)
  }

  finishSome(readers: ReadonlyMap<string, Reader>): void {
    for (const [name, reader] of readers) {
      const bodies = this.pending.get(name)!
      for (const { id, body } of reader.deliveries) {
        if (!this.#random.chance(0.2) || !bodies.has(body)) continue
        if (reader.finish({ id }) === 'done') bodies.delete(body)
      }
    }
  }
}

async function use(random: Random): Promise<readonly Left[]> {
  const scenario = new Scenario(random)
  const node = scenario.start(1)
  await pass([node], 1_000)
  const readers = readersOf(node)
  while (!scenario.isDone) {
    await scenario.publish(node)
    scenario.finishSome(readers)
    await pass([node], random.pick([250, 1_000]))
  }
  return scenario.left
}

async function check({ nodeId, files, replicaStreams, pending }: Left): Promise<void> {
  const node = nodeOn(nodeId, files, replicaStreams)
  await pass([node], OPEN_MS)
  // A stream that the node has not resumed is moved together with the node's logs.
  const left = [...replicaStreams.byName.keys()].filter(
    (name) => name !== node.replication.streamName,
  )
  const holders = [
    node,
    ...(await Promise.all(left.map((name) => takeOverStream(replicaStreams, name)))),
  ]
  const readers = holders.map(readersOf)
  await pass(holders, 500)
  const missing = CHANNELS.flatMap((name) => {
    const received = new Set(readers.flatMap((one) => bodiesOf(one.get(name)!)))
    return [...pending.get(name)!.difference(received)]
  })
  assert.deepEqual(missing, [], node.notes.join('\n'))
}

/** Returns how many power cuts there were. */
export async function cutPower(seed: number): Promise<number> {
  const random = new Random(seed)
  const cuts = await use(random)
  for (const [i, left] of cuts.entries()) {
    try {
      await check(left)
    } catch (error) {
      const text = `seed ${seed}, power cut ${i}: ${(error as Error).message}`
      throw new Error(text, { cause: error })
    }
  }
  return cuts.length
}

if (process.argv[1] === import.meta.filename) {
  await runInParts({ name: 'power-cuts', unit: 'power cuts', goal: 10_000 }, cutPower)
}
