import { hasLetters } from '@tsq/broker'

import { mayHaveExpired } from './truth/limits.ts'
import type { ChannelTruth } from './truth/places.ts'
import { Client } from './world/client.ts'
import { KILLED } from './world/machine.ts'
import { LONGEST_DELAY_MS } from './world/settings.ts'
import type { World } from './world/world.ts'

/** Long enough for another node to adopt a dead node's backlog. */
const ADOPTED_MS = 60_000
const READY_COUNT = 2_500
/** How long each round of consuming lasts. */
const ROUND_MS = 5_000

/** Repairs all faults and consumes everything that is left. No acknowledged message may be missing afterwards. */
export async function end(world: World): Promise<void> {
  world.truth.isEnding = true
  await mend(world)
  const served = new Set<string>()
  const consumers = await consumeAll(world, served)
  // One extra round for messages that become due at the very end.
  for (let ms = 0; ms <= LONGEST_DELAY_MS + ROUND_MS; ms += ROUND_MS) {
    // New dead-letter topics may have appeared.
    consumers.push(...(await consumeAll(world, served)))
    await finishAll(world, consumers)
    await world.pass(ROUND_MS)
  }
  for (const channel of world.truth.channels) checkNothingMissing(world, channel)
  for (const consumer of consumers) consumer.connection?.cut()
  await world.settle()
  for (const { process } of world.machines) {
    const held = process?.memory.heldBytes ?? 0
    if (held > 0) world.truth.break('connections that are gone hold no memory', `${held} bytes`)
  }
}

async function mend(world: World): Promise<void> {
  for (const connection of world.connections) connection.isHeld = false
  for (const client of world.clients) client.connection?.cut()
  for (const machine of world.machines) {
    machine.process?.disk.heal()
    machine.process?.disk.dieAfter(Infinity, 0)
    // A node that is down must survive its next start.
    machine.fate = KILLED
    if (machine.way !== undefined) machine.way.isCut = false
  }
  if (world.replicaStreams !== undefined) {
    world.replicaStreams.isAway = false
    world.replicaStreams.leaderless.clear()
    world.replicaStreams.lossRate = 0
  }
  await world.pass(world.replicaStreams === undefined ? 31_000 : ADOPTED_MS)
}

/** Creates a consumer for each channel of the topics that have none yet, on every node. */
async function consumeAll(world: World, served: Set<string>): Promise<Client[]> {
  const consumers: Client[] = []
  for (const { nodeId, process } of world.machines) {
    for (const topic of process?.broker.list() ?? []) {
      const place = `${nodeId} ${topic.name}`
      if (served.has(place)) continue
      served.add(place)
      topic.changeSettings({ rate: 0 })
      if (topic.isPaused) world.truth.topicPaused(nodeId, topic.name, false)
      topic.setPaused(false)
      for (const channel of topic.channels.values()) {
        world.truth.place(nodeId, topic.name).channels.set(channel.name, { isPaused: false })
        topic.setChannelPaused(channel, false)
        const number = world.clients.length + consumers.length + 1
        const consumer = new Client(number, {
          topic: topic.name,
          channel: channel.name,
          readyCount: READY_COUNT,
          msgTimeoutMs: 20_000,
          // A dead letter's headers identify the original message.
          takesHeaders: hasLetters(topic.name),
        })
        consumers.push(consumer)
        world.connect(consumer, nodeId)
      }
    }
  }
  await world.settle()
  return consumers
}

/** Finishes all messages in flight, and those delivered as a result. */
async function finishAll(world: World, consumers: readonly Client[]): Promise<void> {
  while (world.truth.broken === undefined) {
    if (consumers.every(({ held }) => held.size === 0)) return
    for (const consumer of consumers) {
      for (const id of consumer.held) consumer.reply('FIN', id)
    }
    await world.settle()
  }
}

function checkNothingMissing(world: World, { topic, name, owed }: ChannelTruth): void {
  const missing = [...owed.values()].filter((one) => one.must && !mayHaveExpired(one, world.truth))
  if (missing.length === 0) return
  const names = missing.slice(0, 3).map(({ message }) => message.name)
  const what = `${missing.length} messages never came to ${topic}/${name}: ${names.join(', ')}`
  world.truth.break('what was acknowledged is there', what)
}
