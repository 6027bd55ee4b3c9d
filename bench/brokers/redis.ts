import { createClient, RESP_TYPES } from '@redis/client'
import { findFreePort } from '@tsq/testing'

import { type Broker, IN_FLIGHT, QUEUE } from './broker.ts'
import { Server } from './server.ts'

// With `everysec` it may respond before it has written, while a sync is in progress.
const SYNCED = { 'a killed process': 'no', 'a power cut': 'always' } as const
const BODY = 'body'
const WAIT_MS = 1_000

interface Entry {
  readonly id: Buffer
  readonly message: { readonly [BODY]: Buffer }
}

/** A stream of Redis with a consumer group, and its append-only file. */
export function redisStreams(program: string): Broker {
  return {
    name: 'Redis Streams',
    flags: (level) => [`--appendfsync`, SYNCED[level]],
    start: async (folder, flags) => {
      const port = await findFreePort()
      const where = ['--bind', '127.0.0.1', '--port', String(port), '--dir', folder]
      const files = ['--appendonly', 'yes', '--save', '']
      const server = await Server.start([program, ...where, ...files, ...flags], port)
      const client = createClient({ socket: { host: '127.0.0.1', port } })
      await client.connect()
      await client.xGroupCreate(QUEUE, QUEUE, '0', { MKSTREAM: true })
      const reader = client.duplicate().withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer })
      const ending = new AbortController()
      let reading: Promise<void> | undefined
      const read = async (onMessage: (body: Buffer) => void): Promise<void> => {
        while (!ending.signal.aborted) {
          const from = [{ key: QUEUE, id: '>' }]
          const found = await reader.xReadGroup(QUEUE, 'bench', from, {
            COUNT: IN_FLIGHT,
            BLOCK: WAIT_MS,
          })
          const messages = (found?.[0]?.messages ?? []) as readonly Entry[]
          if (messages.length === 0) continue
          for (const { message } of messages) onMessage(message[BODY])
          void client.xAck(
            QUEUE,
            QUEUE,
            messages.map(({ id }) => String(id)),
          )
        }
      }
      return {
        publish: (body) => client.xAdd(QUEUE, '*', { [BODY]: body }),
        consume: async (onMessage) => {
          await reader.connect()
          reading = read(onMessage)
        },
        [Symbol.asyncDispose]: async () => {
          ending.abort()
          await reading
          if (reader.isOpen) await reader.close()
          await client.close()
          await server[Symbol.asyncDispose]()
        },
      }
    },
  }
}
