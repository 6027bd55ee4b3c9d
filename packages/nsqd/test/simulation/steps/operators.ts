import {
  cancelMessage,
  type Channel,
  doAll,
  resolvePosition,
  PEEK_STATES,
  peekChannel,
  peekTopic,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { Cancellation } from '../model/cancellation.ts'
import { nameIn } from '../model/message.ts'
import { KILLED } from '../system/machine.ts'
import { ORDERED, TOPICS, UNORDERED } from '../system/settings.ts'
import type { Simulation } from '../system/simulation.ts'
import { type Operation, type Operations } from './operation.ts'

/** Applies `act` to a random topic, as an HTTP request would. */
function onTopic(
  act: (topic: Topic, nodeId: number, sim: Simulation, random: Random) => string | undefined,
): Operation['run'] {
  return (sim, random) => {
    const { process, nodeId } = sim.machines[0]
    const topic = process?.broker.find(random.pick(TOPICS))
    if (topic === undefined) return undefined
    const what = act(topic, nodeId, sim, random)
    return what && `an operator ${what}`
  }
}

function onChannel(
  act: (channel: Channel, topic: Topic, nodeId: number, sim: Simulation) => string,
): Operation['run'] {
  return onTopic((topic, nodeId, sim, random) => {
    const name = random.pick(NAMES)
    const channel = topic.channels.get(name as ChannelName)
    return channel && `${act(channel, topic, nodeId, sim)} ${topic.name}/${name}`
  })
}

const NAMES = ['a', 'b', 'late'] as const

export const OPERATOR_OPERATIONS: Operations = {
  'create a channel': {
    weight: 2,
    run: onTopic((topic, nodeId, sim, random) => {
      const name = random.pick(NAMES)
      if (topic.channels.has(name as ChannelName)) return undefined
      sim.model.channelCreated(nodeId, topic.name, name)
      topic.channel(name as ChannelName)
      return `creates channel ${topic.name}/${name}`
    }),
  },

  'delete a channel': {
    weight: 1,
    run: onChannel((channel, topic, nodeId, sim) => {
      sim.model.channelDeleted(nodeId, topic.name, channel.name)
      topic.deleteChannel(channel.name)
      return 'deletes channel'
    }),
  },

  'empty a channel': {
    weight: 1,
    run: onChannel((channel, topic, nodeId, sim) => {
      sim.model.emptied(nodeId, topic.name, channel.name)
      topic.emptyChannel(channel)
      return 'empties channel'
    }),
  },

  'seek a channel': {
    weight: 3,
    run: onTopic((topic, nodeId, sim, random) => {
      const channel = topic.channels.get(random.pick(NAMES) as ChannelName)
      if (channel === undefined) return undefined
      const kind = random.pick(['beginning', 'end'] as const)
      const start = doAll(resolvePosition(topic, { kind }))!
      sim.model.channelSeeked(nodeId, topic.name, channel.name, kind === 'beginning')
      topic.seekChannel(channel, start)
      return `seeks channel ${topic.name}/${channel.name} to the ${kind}`
    }),
  },

  'seek a channel to the end, and kill the process': {
    weight: 1,
    run: async (sim, random) => {
      const machine = sim.machines[0]
      const topic = machine.process?.broker.find(random.pick(TOPICS))
      const channel = topic?.channels.get(random.pick(NAMES) as ChannelName)
      if (topic === undefined || channel === undefined) return undefined
      sim.model.channelSeeked(machine.nodeId, topic.name, channel.name, false)
      topic.seekChannel(channel, doAll(resolvePosition(topic, { kind: 'end' }))!)
      await sim.advance(2)
      sim.kill(machine, KILLED)
      await sim.advance(0)
      return `an operator seeks channel ${topic.name}/${channel.name} to the end, and the process is killed`
    },
  },

  'pause or unpause a channel': {
    weight: 3,
    run: onChannel((channel, topic, nodeId, sim) => {
      const isPaused = !channel.isPaused
      const topicModel = sim.model.topicModel(nodeId, topic.name)
      topicModel.channels.set(channel.name, { isPaused })
      topicModel.changedMs = sim.nowMs
      topic.setChannelPaused(channel, isPaused)
      return isPaused ? 'pauses channel' : 'unpauses channel'
    }),
  },

  'cancel a message': {
    weight: 5,
    run: async (sim, random) => {
      const machine = sim.machines[0]
      const { model } = sim
      const topic = machine.process?.broker.find(random.pick(TOPICS))
      const channel = topic?.channels.get(random.pick(NAMES) as ChannelName)
      if (topic === undefined || channel === undefined) return undefined
      const limits = { limit: 20, maxBytes: 100 }
      const { messages } = doAll(
        random.chance(0.2)
          ? peekTopic(topic.log, limits)
          : peekChannel(channel.own.view(), random.pick(PEEK_STATES), limits, () => undefined),
      )
      if (messages.length === 0) return undefined
      const { id, body_base64: body } = random.pick(messages)
      const name = nameIn(Buffer.from(body, 'base64'))
      const message = model.messageOf(id) ?? model.messages.get(name)!
      model.identify(message, id)
      const description = `an operator cancels ${message.name}`
      const cancellation = new Cancellation(
        model,
        model.topicModel(machine.nodeId, topic.name),
        message,
      )
      sim.request(machine, cancelMessage(topic, id), (response) => cancellation.answered(response))
      if (random.chance(0.7)) return description
      await sim.advance(random.pick([0, 1_500]))
      sim.kill(machine, KILLED)
      await sim.advance(0)
      return `${description}, and the process is killed`
    },
  },

  'order by key or not': {
    weight: 5,
    appliesTo: ({ rules }) => Object.values(rules).some((one) => one.isOrdered),
    run: async (sim, random) => {
      // Messages in flight must be settled before ordering is turned on.
      for (const client of sim.clients) sim.connect(client)
      await sim.settle()
      const { model, clients, machines } = sim
      const { process, nodeId, hasIgnoredSyncs } = machines[0]
      const ordered = TOPICS.filter((name) => model.rulesOf(name).isOrdered)
      const topic = process?.broker.find(random.pick(ordered))
      // A power cut could lose all settings.
      if (topic === undefined || hasIgnoredSyncs) return 'all clients connect'
      const isOrdered = model.topicModel(nodeId, topic.name).orderedMs === Infinity
      model.ordered(nodeId, topic.name, isOrdered)
      topic.changeSettings(isOrdered ? ORDERED : UNORDERED)
      for (const client of clients) {
        const [first] = client.held
        if (first !== undefined) client.reply(random.pick(['FIN', 'REQ']), first)
      }
      return `an operator ${isOrdered ? 'orders' : 'no longer orders'} ${topic.name} by key, and all consumers answer a message`
    },
  },

  'pause or unpause a topic': {
    weight: 3,
    run: onTopic((topic, nodeId, sim) => {
      const isPaused = !topic.isPaused
      sim.model.topicPaused(nodeId, topic.name, isPaused)
      topic.setPaused(isPaused)
      return `${isPaused ? 'pauses' : 'unpauses'} topic ${topic.name}`
    }),
  },
}
