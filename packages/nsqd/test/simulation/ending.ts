import { isDeadLetterTopic } from '@tsq/broker'

import { checkDiscardsNamed, checkNoErrorRemains, checkStallsNamed } from './invariants/findings.ts'
import { mayHaveExpired } from './model/limits.ts'
import type { ChannelModel } from './model/topics.ts'
import { Client } from './system/client.ts'
import { KILLED } from './system/machine.ts'
import { MAX_DELAY_MS } from './system/settings.ts'
import type { Simulation } from './system/simulation.ts'

/** Longer than any process stays down. */
const RESTARTED_MS = 31_000
const READY_COUNT = 2_500
/** How long each round of consuming lasts. */
const ROUND_MS = 5_000

/** Repairs all faults and consumes everything that is left. No acknowledged message may be missing afterwards. */
export async function end(sim: Simulation): Promise<void> {
  sim.model.isEnding = true
  await repairFaults(sim)
  await checkStallsNamed(sim)
  const served = new Set<string>()
  const consumers = await consumeAll(sim, served)
  // One extra round for messages that become due at the very end.
  for (let ms = 0; ms <= MAX_DELAY_MS + ROUND_MS; ms += ROUND_MS) {
    // New dead-letter topics may have appeared.
    consumers.push(...(await consumeAll(sim, served)))
    await finishAll(sim, consumers)
    await sim.advance(ROUND_MS)
  }
  for (const channel of sim.model.channels) checkNothingMissing(sim, channel)
  checkDiscardsNamed(sim)
  await checkNoErrorRemains(sim)
  for (const consumer of consumers) consumer.connection?.reset()
  await sim.settle()
  for (const { process } of sim.machines) {
    const held = process?.memory.heldBytes ?? 0
    if (held > 0) sim.model.violate('closed connections hold no memory', `${held} bytes`)
  }
}

async function repairFaults(sim: Simulation): Promise<void> {
  for (const connection of sim.connections) connection.isBlocked = false
  for (const client of sim.clients) client.connection?.reset()
  for (const machine of sim.machines) {
    machine.totalBytes = Infinity
    machine.process?.disk.heal()
    machine.process?.disk.dieAfter(Infinity, 0)
    // A node that is down must survive its next start.
    machine.crash = KILLED
  }
  await sim.advance(RESTARTED_MS)
}

/** Creates a consumer for each channel of the topics that have none yet. */
async function consumeAll(sim: Simulation, served: Set<string>): Promise<Client[]> {
  const consumers: Client[] = []
  for (const { nodeId, process } of sim.machines) {
    for (const topic of process?.broker.list() ?? []) {
      const key = `${nodeId} ${topic.name}`
      if (served.has(key)) continue
      served.add(key)
      topic.changeSettings({ rate: 0 })
      if (topic.isPaused) sim.model.topicPaused(nodeId, topic.name, false)
      topic.setPaused(false)
      for (const channel of topic.channels.values()) {
        sim.model.topicModel(nodeId, topic.name).channels.set(channel.name, { isPaused: false })
        topic.setChannelPaused(channel, false)
        const number = sim.clients.length + consumers.length + 1
        const consumer = new Client(number, {
          topic: topic.name,
          channel: channel.name,
          readyCount: READY_COUNT,
          msgTimeoutMs: 20_000,
          // A dead letter's headers identify the original message.
          takesHeaders: isDeadLetterTopic(topic.name),
        })
        consumers.push(consumer)
        sim.connect(consumer, nodeId)
      }
    }
  }
  await sim.settle()
  return consumers
}

/** Finishes all messages in flight, and those delivered as a result. */
async function finishAll(sim: Simulation, consumers: readonly Client[]): Promise<void> {
  while (sim.model.violation === undefined) {
    if (consumers.every(({ held }) => held.size === 0)) return
    for (const consumer of consumers) {
      for (const id of consumer.held) consumer.reply('FIN', id)
    }
    await sim.settle()
  }
}

function checkNothingMissing(sim: Simulation, { topic, name, tracked }: ChannelModel): void {
  const missing = [...tracked.values()].filter(
    (one) => one.isRequired && !mayHaveExpired(one, sim.model),
  )
  if (missing.length === 0) return
  const names = missing.slice(0, 3).map(({ message }) => message.name)
  const what = `${missing.length} messages were never delivered to ${topic}/${name}: ${names.join(', ')}`
  sim.model.violate('no acknowledged message is lost', what)
}
