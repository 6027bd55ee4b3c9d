// Nodes that write the streams that 0.9.0 has left them, in memory and on manual clocks. They have no
// shards, so they neither move a log nor claim the stream of another node.

import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'

import { type BrokerOptions, ManualClock, type MemoryFiles } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { silentLogger } from '@tsq/daemon'

import type { Replication } from '../../src/replication.ts'
import { giveNodeStream } from '../support/node-stream.ts'
import { emptyDisk, HARSHEST_CUT } from './disks.ts'
import { MemoryStreams } from './stream/memory-streams.ts'
import { replicationOver, StreamLink } from './stream-link.ts'

const STEP_MS = 250
/** An upper bound on the event-loop turns that one step needs. */
const TURNS = 12

export class TestNode {
  readonly nodeId: number
  readonly clock = new ManualClock()
  readonly files: MemoryFiles
  readonly link: StreamLink
  readonly broker: MemoryBroker
  readonly replication: Replication
  readonly notes: string[] = []
  readonly replicaStreams: MemoryStreams
  /** Rejects with errors that an operator must fix. */
  readonly started: Promise<void>

  constructor(
    nodeId: number,
    replicaStreams: MemoryStreams,
    files = emptyDisk(),
    options: Partial<BrokerOptions> = {},
    replicatedTopics = '*',
  ) {
    this.nodeId = nodeId
    this.files = files
    this.replicaStreams = replicaStreams
    this.link = new StreamLink(replicaStreams)
    const note = (text: string): void => {
      this.notes.push(text)
    }
    const logger = { ...silentLogger(), info: note, warn: note, error: note }
    const { maxRecordBytes } = replicaStreams
    const node = { nodeId, dataPath: '/data', files, logger, maxRecordBytes, replicatedTopics }
    giveNodeStream(replicaStreams, files, nodeId)
    this.replication = replicationOver(this.link, node)
    this.broker = new MemoryBroker(
      { nodeId, ...options },
      files,
      this.clock,
      this.replication.replicator,
    )
    this.started = this.replication.start(this.broker)
    this.started.catch(() => undefined)
  }

  /** Restarts on the same disk after a kill, without a sync or a graceful shutdown. */
  afterKill(): TestNode {
    this.link.isCut = true
    return new TestNode(this.nodeId, this.replicaStreams, this.files.afterKill())
  }

  /** Restarts on the synced part of the disk. */
  afterPowerCut(cut = HARSHEST_CUT): TestNode {
    this.link.isCut = true
    return new TestNode(this.nodeId, this.replicaStreams, this.files.afterPowerCut(cut))
  }

  async stop(isDrained = false): Promise<void> {
    this.replication.beginStop()
    const closing = this.broker.close().then(() => this.replication.stop(isDrained))
    const closed = closing.then(() => true)
    while (!(await Promise.race([closed, pass([this], STEP_MS)])));
  }
}

/** Advances the clocks of these nodes. All others are stalled. */
export async function pass(nodes: readonly Pick<TestNode, 'clock'>[], ms: number): Promise<false> {
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    for (const { clock } of nodes) {
      clock.advance(STEP_MS)
    }
    for (let i = 0; i < TURNS; i++) {
      await turn()
      for (const { clock } of nodes) clock.run()
    }
  }
  return false
}

type Reader = ReturnType<MemoryBroker['subscribe']>

export function bodies({ deliveries }: Reader): string[] {
  return deliveries.map(({ body }) => body)
}

export function finishAll(_node: TestNode, reader: Reader): void {
  for (const { id } of reader.deliveries) reader.finish({ id })
}

/** Two nodes; the first has a channel `c` of `t` with three messages. */
export async function twoNodes(): Promise<{
  replicaStreams: MemoryStreams
  first: TestNode
  second: TestNode
}> {
  const replicaStreams = new MemoryStreams()
  const [first, second] = [new TestNode(1, replicaStreams), new TestNode(2, replicaStreams)]
  await pass([first, second], 1_000)
  first.broker.channel('t', 'c')
  const ticket = first.broker.publishMany('t', ['one', 'two', 'three'])
  await pass([first, second], 1_000)
  assert.equal(first.broker.outcome('t', ticket), 'acknowledged')
  return { replicaStreams, first, second }
}
