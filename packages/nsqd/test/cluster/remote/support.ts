import assert from 'node:assert/strict'

import { TOPIC } from '../simulation/clients.ts'
import type { Flags, SimulatedNode } from '../simulation/node.ts'
import { CHANNEL, clusterWith, leaderOf, publishTo } from '../support.ts'

export interface Received {
  readonly id: string
  readonly body: string
  readonly attempts: number
}

interface ConsumerOptions {
  readonly ready?: number
  readonly channel?: string
  readonly identity?: object
  readonly finishes?: boolean
}

export function consumerOn(
  node: SimulatedNode,
  { ready = 1, channel = CHANNEL, identity, finishes }: ConsumerOptions = {},
) {
  const received: Received[] = []
  const errors: string[] = []
  const connection = node.connect({
    onMessage: (id, body, attempts) => {
      received.push({ id, body, attempts })
      if (finishes) connection.send(`FIN ${id}\n`)
    },
    onError: (text) => errors.push(text),
    onClosed: () => undefined,
  })
  if (identity) connection.send('IDENTIFY\n', JSON.stringify(identity))
  connection.send(`SUB ${TOPIC} ${channel}\nRDY ${ready}\n`)
  return {
    connection,
    received,
    errors,
    /** Each delivery as `number/attempts`. */
    seen: () => received.map(({ body, attempts }) => `${JSON.parse(body).id}/${attempts}`),
    untilFirst: async () =>
      assert.ok(await node.clock.timeline.until(() => received.length > 0, 2_000, 1)),
    /** Responds to the last message. */
    respond: (command: string, rest = '') =>
      connection.send(`${command} ${received.at(-1)!.id}${rest}\n`),
  }
}

/** A topic with one partition by default, its leader, and the two other nodes. */
export async function stage(values: object = {}, flags?: Flags) {
  const cluster = await clusterWith({ partitions: 1, ...values }, flags)
  const { timeline } = cluster
  const leader = leaderOf(cluster)!
  const [relay, other] = cluster.listening.filter((one) => one !== leader) as [
    SimulatedNode,
    SimulatedNode,
  ]
  const channel = leader.coordinator.shards.led.get(0)!.find(TOPIC)!.channels.get(CHANNEL)!
  let lastId = 0
  return {
    cluster,
    leader,
    relay,
    other,
    channel,
    pass: (ms: number) => timeline.pass(ms),
    /** Numbers the messages from 1. */
    publish: async (keys: readonly number[], padding = '') => {
      for (const key of keys)
        assert.ok(await publishTo(cluster, leader, { id: ++lastId, key, padding }))
    },
    /** Returns when the leader has answered a fetch, before that reaches the relay. */
    untilFetched: async () =>
      assert.ok(await timeline.until(() => channel.inFlightCount > 0, 1_000, 0.02)),
    isolate: ({ link, network }: SimulatedNode, ms: number) => {
      link.cutUntilMs = network.cutUntilMs = timeline.now + ms
    },
  }
}
