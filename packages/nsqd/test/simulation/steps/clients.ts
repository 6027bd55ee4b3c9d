import { makeMessage, type Message } from '../model/message.ts'
import type { Client } from '../system/client.ts'
import { MAX_DELAY_MS, TOPICS } from '../system/settings.ts'
import { type Operations, onClients } from './operation.ts'

const isProducer = ({ subscription }: Client): boolean => subscription === undefined
const isConsumer = ({ subscription }: Client): boolean => subscription !== undefined
const isAny = (): boolean => true

const KEYS = ['a', 'b', 'c', undefined] as const

export const CLIENT_OPERATIONS: Operations = {
  publish: {
    weight: 30,
    isAlwaysEnabled: true,
    run: onClients(isProducer, (client, sim, random, number) => {
      if (!sim.connect(client)) return undefined
      const topic = random.pick(TOPICS)
      const batches = random.pick([1, 1, 1, 5])
      const descriptions: string[] = []
      let count = 0
      for (let batch = 0; batch < batches; batch++) {
        const size = random.pick([1, 1, 1, 2, 30])
        const hasHeaders = random.chance(0.2)
        const delayMs = size === 1 && random.chance(0.25) ? random.between(1, MAX_DELAY_MS) : 0
        const messages: Message[] = []
        for (let i = 0; i < size; i++) {
          count += 1
          const name = `${number}.${client.number}.${count}`
          const bytes = random.pick([1, 30, 500, 5_000])
          const key = random.pick(KEYS)
          messages.push(makeMessage(name, topic, bytes, { delayMs, hasHeaders, key }))
        }
        client.publish(messages)
        descriptions.push(describe(messages))
      }
      return `publishes to ${topic}: ${descriptions.join(', ')}`
    }),
  },

  'publish again': {
    weight: 10,
    appliesTo: ({ rules }) => Object.values(rules).some((one) => one.dedupes),
    run: onClients(isProducer, (client, sim, random) => {
      const { model } = sim
      // Otherwise it may be stored twice.
      if (!model.isClean || !sim.connect(client)) return undefined
      const stored = model.latestMessages.filter(
        ({ topic, outcome, delayMs, onlyFor, mayBeLost }) =>
          model.rulesOf(topic).dedupes &&
          outcome !== 'failed' &&
          delayMs === 0 &&
          onlyFor === undefined &&
          !mayBeLost,
      )
      if (stored.length === 0) return undefined
      const message = random.pick(stored)
      client.publish([message])
      return `publishes ${message.name} again`
    }),
  },

  subscribe: {
    weight: 8,
    isAlwaysEnabled: true,
    run: onClients(isConsumer, (client, sim) => {
      if (client.connection !== undefined || !sim.connect(client)) return undefined
      return `subscribes, ready for ${client.subscription!.readyCount}`
    }),
  },

  'finish all messages': {
    weight: 15,
    run: onClients(isConsumer, (client) => {
      const count = client.held.size
      for (const id of client.held) client.reply('FIN', id)
      return count === 0 ? undefined : `finishes all ${count} messages that it has`
    }),
  },

  'respond to some messages': {
    weight: 20,
    run: onClients(isConsumer, (client, _, random) => {
      const descriptions: string[] = []
      for (const id of [...client.held].filter(() => random.chance(0.5))) {
        const name = random.pick(['FIN', 'FIN', 'REQ', 'TOUCH'] as const)
        const delayMs = random.pick([0, random.between(1, MAX_DELAY_MS)])
        client.reply(name, id, delayMs)
        descriptions.push(name === 'REQ' ? `REQ ${id} ${delayMs}` : `${name} ${id}`)
      }
      return descriptions.length === 0 ? undefined : `responds: ${descriptions.join(', ')}`
    }),
  },

  "respond to another client's message": {
    weight: 2,
    run: onClients(isConsumer, (client, sim, random) => {
      const others = sim.clients.filter((other) => other !== client && other.held.size > 0)
      if (client.connection === undefined || others.length === 0) return undefined
      const id = random.pick([...random.pick(others).held])
      const name = random.pick(['FIN', 'REQ', 'TOUCH'] as const)
      client.reply(name, id)
      return `sends ${name} ${id}, which it does not have`
    }),
  },

  'change the ready count': {
    weight: 5,
    run: onClients(isConsumer, (client, _, random) => {
      if (client.connection === undefined) return undefined
      const count = random.pick([0, 1, 5, 100])
      client.setReady(count)
      return `is ready for ${count}`
    }),
  },

  'stop reading': {
    weight: 3,
    run: onClients(isAny, ({ connection }) => {
      if (connection === undefined || connection.isNotReading) return undefined
      connection.isNotReading = true
      return 'stops reading'
    }),
  },

  'read again': {
    weight: 5,
    run: onClients(
      ({ connection }) => connection?.isNotReading === true,
      ({ connection }) => {
        connection!.resumeReading()
        return 'reads again'
      },
    ),
  },

  disconnect: {
    weight: 5,
    run: onClients(isAny, ({ connection }) => {
      connection?.reset()
      return connection && 'disconnects'
    }),
  },

  'half-close': {
    weight: 3,
    run: onClients(isAny, ({ connection }) => {
      connection?.halfClose()
      return connection && 'ends its side of the connection'
    }),
  },
}

function describe(messages: readonly Message[]): string {
  const [{ name, key, body, delayMs }] = messages as [Message]
  if (messages.length > 1) return `${messages.length} messages at once, from ${name} on`
  const keyed = key === undefined ? '' : ` and key ${key}`
  return `${name} of ${body.length} bytes${keyed}${delayMs > 0 ? `, deferred by ${delayMs} ms` : ''}`
}
