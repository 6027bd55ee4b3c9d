import { emptyDisk } from '@tsq/cluster/testing'
import { withDefaults } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { nsqdOptions, nsqdRules } from '../../../../src/options/options.ts'
import { PlainNode } from '../../../support/plain-node.ts'
import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import { Connection, type ConnectionEvents } from '../connection.ts'

/** One node without faults, which gets each job at the moment at which the cluster acknowledges it. */
export class Oracle {
  /** The ids of the jobs, in the order in which they have started. */
  readonly started: number[] = []
  readonly #node: PlainNode
  readonly #producer: Connection

  constructor({ timeline, random }: SimulatedCluster, channel: ChannelName) {
    const options = withDefaults(nsqdOptions, { ackAfter: 'write', dataPath: '/data' }, nsqdRules)
    this.#node = new PlainNode(timeline, random, options, emptyDisk())
    const topic = this.#node.broker.topic(TOPIC as TopicName)
    topic.changeSettings({ order_by: 'json:/key' })
    topic.channel(channel)
    this.#producer = this.#connect({})
    const consumer = this.#connect({
      onMessage: (messageId, body) => {
        this.started.push((JSON.parse(body) as { id: number }).id)
        consumer.send(`FIN ${messageId}\n`)
      },
    })
    consumer.send(`SUB ${TOPIC} ${channel}\nRDY 10\n`)
  }

  publish(command: string, body: string): void {
    this.#producer.send(command, body)
  }

  #connect(events: Partial<ConnectionEvents>): Connection {
    const server = { clock: this.#node.clock, connections: new Set<Connection>() }
    const connection = new Connection(server, { ...events, onClosed: () => undefined })
    this.#node.accept(connection)
    connection.send('  V2')
    return connection
  }
}
