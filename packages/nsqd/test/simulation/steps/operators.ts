import {
  cancelMessage,
  type Channel,
  doAll,
  findStart,
  PEEK_STATES,
  peekChannel,
  peekTopic,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { Cancelling } from '../truth/cancelling.ts'
import { nameIn } from '../truth/message.ts'
import { KILLED } from '../world/machine.ts'
import { ORDERED, TOPICS, UNORDERED } from '../world/settings.ts'
import type { World } from '../world/world.ts'
import { isAlone, type Operation, type Operations } from './operation.ts'

/** Applies `act` to a random topic, as an HTTP request would. */
function onTopic(
  act: (topic: Topic, nodeId: number, world: World, random: Random) => string | undefined,
): Operation['run'] {
  return (world, random) => {
    const { process, nodeId } = world.machines[0]!
    const topic = process?.broker.find(random.pick(TOPICS))
    if (topic === undefined) return undefined
    const what = act(topic, nodeId, world, random)
    return what && `an operator ${what}`
  }
}

function onChannel(
  act: (channel: Channel, topic: Topic, nodeId: number, world: World) => string,
): Operation['run'] {
  return onTopic((topic, nodeId, world, random) => {
    const name = random.pick(NAMES)
    const channel = topic.channels.get(name as ChannelName)
    return channel && `${act(channel, topic, nodeId, world)} ${topic.name}/${name}`
  })
}

const NAMES = ['a', 'b', 'late'] as const

export const OF_OPERATORS: Operations = {
  'make a channel': {
    weight: 2,
    isFor: isAlone,
    run: onTopic((topic, nodeId, world, random) => {
      const name = random.pick(NAMES)
      if (topic.channels.has(name as ChannelName)) return undefined
      world.truth.channelMade(nodeId, topic.name, name)
      topic.channel(name as ChannelName)
      return `makes channel ${topic.name}/${name}`
    }),
  },

  'delete a channel': {
    weight: 1,
    isFor: isAlone,
    run: onChannel((channel, topic, nodeId, world) => {
      world.truth.channelDeleted(nodeId, topic.name, channel.name)
      topic.deleteChannel(channel.name)
      return 'deletes channel'
    }),
  },

  'empty a channel': {
    weight: 1,
    isFor: isAlone,
    run: onChannel((channel, topic, nodeId, world) => {
      world.truth.emptied(nodeId, topic.name, channel.name)
      topic.emptyChannel(channel)
      return 'empties channel'
    }),
  },

  'send a channel back or forward': {
    weight: 3,
    isFor: isAlone,
    run: onTopic((topic, nodeId, world, random) => {
      const channel = topic.channels.get(random.pick(NAMES) as ChannelName)
      if (channel === undefined) return undefined
      const kind = random.pick(['beginning', 'end'] as const)
      const start = doAll(findStart(topic, { kind }))!
      world.truth.sought(nodeId, topic.name, channel.name, kind === 'beginning')
      topic.seekChannel(channel, start)
      return `sends channel ${topic.name}/${channel.name} to the ${kind}`
    }),
  },

  'send a channel forward, and kill the process': {
    weight: 1,
    isFor: isAlone,
    run: async (world, random) => {
      const machine = world.machines[0]!
      const topic = machine.process?.broker.find(random.pick(TOPICS))
      const channel = topic?.channels.get(random.pick(NAMES) as ChannelName)
      if (topic === undefined || channel === undefined) return undefined
      world.truth.sought(machine.nodeId, topic.name, channel.name, false)
      topic.seekChannel(channel, doAll(findStart(topic, { kind: 'end' }))!)
      await world.pass(2)
      world.kill(machine, KILLED)
      await world.pass(0)
      return `an operator sends channel ${topic.name}/${channel.name} to the end, and the process is killed`
    },
  },

  'pause or unpause a channel': {
    weight: 3,
    isFor: isAlone,
    run: onChannel((channel, topic, nodeId, world) => {
      const isPaused = !channel.isPaused
      const place = world.truth.place(nodeId, topic.name)
      place.channels.set(channel.name, { isPaused })
      place.changedMs = world.nowMs
      topic.setChannelPaused(channel, isPaused)
      return isPaused ? 'pauses channel' : 'unpauses channel'
    }),
  },

  'cancel a message': {
    weight: 5,
    isFor: isAlone,
    run: async (world, random) => {
      const machine = world.machines[0]!
      const { truth } = world
      const topic = machine.process?.broker.find(random.pick(TOPICS))
      const channel = topic?.channels.get(random.pick(NAMES) as ChannelName)
      if (topic === undefined || channel === undefined) return undefined
      const limits = { limit: 20, maxBytes: 100 }
      const { messages } = doAll(
        random.chance(0.2)
          ? peekTopic(topic.log, limits)
          : peekChannel(channel.view(), random.pick(PEEK_STATES), limits, () => undefined),
      )
      if (messages.length === 0) return undefined
      const { id, body_base64: body } = random.pick(messages)
      const name = nameIn(Buffer.from(body, 'base64'))
      const message = truth.messageOf(id) ?? truth.messages.get(name)!
      const told = `an operator cancels ${message.name}`
      const cancelling = new Cancelling(truth, truth.place(machine.nodeId, topic.name), message)
      world.ask(machine, cancelMessage(topic, id), (answer) => cancelling.answered(answer))
      if (random.chance(0.7)) return told
      await world.pass(random.pick([0, 1_500]))
      world.kill(machine, KILLED)
      await world.pass(0)
      return `${told}, and the process is killed`
    },
  },

  'order by key or not': {
    weight: 5,
    isFor: ({ nodes, rules }) => nodes === 1 && Object.values(rules).some((one) => one.isOrdered),
    run: async (world, random) => {
      // Messages in flight must be settled before ordering is turned on.
      for (const client of world.clients) world.connect(client)
      await world.settle()
      const { truth, clients, machines } = world
      const { process, nodeId, hasLyingDisk } = machines[0]!
      const ordered = TOPICS.filter((name) => truth.rulesOf(name).isOrdered)
      const topic = process?.broker.find(random.pick(ordered))
      // A power cut could lose all settings.
      if (topic === undefined || hasLyingDisk) return 'all clients come'
      const isOrdered = truth.place(nodeId, topic.name).orderedMs === Infinity
      truth.ordered(nodeId, topic.name, isOrdered)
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
    isFor: isAlone,
    run: onTopic((topic, nodeId, world) => {
      const isPaused = !topic.isPaused
      world.truth.topicPaused(nodeId, topic.name, isPaused)
      topic.setPaused(isPaused)
      return `${isPaused ? 'pauses' : 'unpauses'} topic ${topic.name}`
    }),
  },
}
