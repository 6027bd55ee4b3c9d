import { writeFileSync } from 'node:fs'
import path from 'node:path'

import { connect } from 'amqplib'
import { findFreePort } from '@tsq/testing'

import { type Broker, IN_FLIGHT, QUEUE } from './broker.ts'
import { Server } from './server.ts'

/** A quorum queue of RabbitMQ, with one member. @param program `rabbitmq-server`, not the wrapper that changes the user. */
export function rabbitmq(program: string): Broker {
  return {
    name: 'RabbitMQ',
    // It always syncs before it confirms.
    flags: (level) => (level === 'a power cut' ? [] : undefined),
    start: async (folder) => {
      const [port, names, nodes] = [
        await findFreePort(),
        await findFreePort(),
        await findFreePort(),
      ]
      const plugins = path.join(folder, 'plugins')
      writeFileSync(plugins, '[].')
      const directory = await Server.start(['epmd', '-port', String(names)], names, {
        ERL_EPMD_ADDRESS: '127.0.0.1',
      })
      const server = await Server.start([program], port, {
        HOME: folder,
        ERL_EPMD_PORT: String(names),
        RABBITMQ_CONF_ENV_FILE: '/dev/null',
        RABBITMQ_CONFIG_FILE: path.join(folder, 'none'),
        RABBITMQ_ENABLED_PLUGINS_FILE: plugins,
        RABBITMQ_MNESIA_BASE: path.join(folder, 'data'),
        RABBITMQ_LOG_BASE: path.join(folder, 'log'),
        RABBITMQ_NODENAME: 'bench@localhost',
        RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
        RABBITMQ_NODE_PORT: String(port),
        RABBITMQ_DIST_PORT: String(nodes),
      })
      const connection = await connect({ hostname: '127.0.0.1', port })
      const channel = await connection.createConfirmChannel()
      await channel.assertQueue(QUEUE, { arguments: { 'x-queue-type': 'quorum' } })
      await channel.prefetch(IN_FLIGHT)
      const publish = (body: Buffer): Promise<void> =>
        new Promise((resolve, reject) => {
          channel.sendToQueue(QUEUE, body, { persistent: true }, (error) => {
            if (error === null || error === undefined) resolve()
            else reject(error as Error)
          })
        })
      return {
        publish,
        consume: async (onMessage) => {
          await channel.consume(QUEUE, (message) => {
            if (message === null) return
            onMessage(message.content)
            channel.ack(message)
          })
        },
        [Symbol.asyncDispose]: async () => {
          await connection.close()
          await server[Symbol.asyncDispose]()
          await directory[Symbol.asyncDispose]()
        },
      }
    },
  }
}
