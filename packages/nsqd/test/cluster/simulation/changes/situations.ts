// The states in which a request can meet a log: those of a node's own stream, of a shard's term, and
// of the move from one to the other.

import assert from 'node:assert/strict'

import type { TopicName } from '@tsq/protocol'

import { CONVERSION_STEPS, type ConversionStep, hasReached } from '../growing/steps.ts'
import type { SimulatedNode } from '../node.ts'
import type { World } from './world.ts'

export interface Situation {
  readonly name: string
  readonly isPartitioned?: true
  /** Whether the node has yet to get the log, so that a change of its own logs does not reach it. */
  readonly lacksLog?: true
  /**
   * Returns the node that gets the request.
   *
   * @param silence must be called once, when the log's stream is to stop responding for a while.
   */
  enter(world: World, silence: () => void): Promise<SimulatedNode>
}

async function until({ cluster }: World, holds: () => boolean): Promise<void> {
  assert.ok(await cluster.timeline.until(holds, 90_000, 1), 'the situation was never reached')
}

async function nodeWhere(world: World, holds: (node: SimulatedNode) => boolean) {
  await until(world, () => world.cluster.listening.some(holds))
  return world.cluster.listening.find(holds)!
}

const termOf = ({ coordinator }: SimulatedNode) => coordinator.shards.led.get(0)

/** A situation that one call on the holder of the log begins. */
function onHolder(begin: (node: SimulatedNode, world: World) => unknown): Situation['enter'] {
  return async (world, silence) => {
    const { holder } = world
    silence()
    await begin(holder, world)
    return holder
  }
}

/** The others take the log over, while its holder knows nothing of that. */
async function cutOff(node: SimulatedNode, { cluster: { timeline } }: World): Promise<void> {
  node.link.cutUntilMs = timeline.now + 40_000
  await timeline.pass(30_000)
}

async function restorer(world: World, state: 'reading' | 'served'): Promise<SimulatedNode> {
  world.holder.kill()
  world.cluster.holdsMoves = false
  return nodeWhere(world, ({ replication }) =>
    replication.adopted.some((one) => one.state === state),
  )
}

async function growTo(world: World, step: ConversionStep): Promise<SimulatedNode> {
  const { cluster, holder } = world
  // The request fails if a node or a stream does.
  cluster.listening
    .at(-1)!
    .coordinator.operations.grow('q' as TopicName, { count: 1, isDryRun: false })
    .catch(() => undefined)
  await until(world, () => hasReached(cluster, 'q', step))
  return holder
}

const OF_TERMS: Situation[] = [
  { name: 'the shard is served', enter: onHolder(() => undefined) },
  {
    name: 'handlers finish for a handover',
    enter: onHolder((node) => termOf(node)!.stopDeliveries()),
  },
  {
    name: 'a closing term waits for a publish',
    enter: onHolder(async (node, world) => {
      const term = termOf(node)!
      const { endSequence } = term.find('q')!
      void world.request(node, 'POST /pub?topic=q&id=unobserved', {})
      await until(world, () => term.find('q')!.endSequence > endSequence)
      void term.release()
      assert.equal(term.state, 'closing')
    }),
  },
  {
    name: 'a closing term writes its last record',
    enter: onHolder(async (node, world) => {
      void termOf(node)!.release()
      await until(world, () => node.broker.find('q')!.parts.length === 1)
    }),
  },
  {
    name: 'the term closes during the request',
    enter: onHolder((node, { cluster }) => {
      const term = termOf(node)!
      node.clock.after(cluster.random.pick([0, 0, 3, 30]), () => void term.release())
    }),
  },
  {
    name: 'the term has ended',
    enter: onHolder((node, { cluster }) => cluster.timeline.wait(termOf(node)!.release())),
  },
  { name: 'the leader is deposed', enter: onHolder(cutOff) },
  {
    name: 'the next leader restores the shard',
    async enter(world, silence) {
      // A standby that had read every record would restore the shard at once.
      for (const { link } of world.cluster.listening) link.readDelayMs = 3_000
      await world.cluster.timeline.pass(1_000)
      await world.must(world.holder, 'POST /pub?topic=q&id=unobserved', {})
      world.holder.kill()
      const node = await nodeWhere(world, (one) => termOf(one)?.state === 'restoring')
      silence()
      return node
    },
  },
]

const stop = (node: SimulatedNode): void => void node.clock.after(0, () => void node.stop())

export const SITUATIONS: readonly Situation[] = [
  ...OF_TERMS.map((one) => ({ ...one, isPartitioned: true as const })),
  { name: "the node's own log is served", enter: onHolder(() => undefined) },
  { name: 'the node stops', enter: onHolder(stop) },
  {
    name: "the node's own log is moved behind its back",
    enter: onHolder((node, world) => {
      world.cluster.holdsMoves = false
      return cutOff(node, world)
    }),
  },
  ...(['reading', 'served'] as const).map((state) => ({
    name: `the stream of a node that is gone is ${state === 'reading' ? 'read' : 'restored'}`,
    lacksLog: true as const,
    async enter(world: World, silence: () => void) {
      const node = await restorer(world, state)
      silence()
      return node
    },
  })),
  ...CONVERSION_STEPS.map((step) => ({
    name: `growing is at the step ${step}`,
    async enter(world: World, silence: () => void) {
      const node = await growTo(world, step)
      silence()
      return node
    },
  })),
]
