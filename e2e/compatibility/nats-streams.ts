// Saves tsq's NATS streams as JSON, and loads them into another NATS cluster with the same sequence numbers.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'

import { jetstreamManager, type StreamAPI, type StreamConfig } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { type NatsCluster, until, untilStreamIsRouted } from '@tsq/testing'

import { CLUSTER_WAIT } from './scenario.ts'

/** Replica streams, shards, the catalog and the schedules. The storage reserve is only padding. */
const SAVED_STREAMS = /^(TSQ_|TSQSHARD_|TSQCATALOG$|TSQSCHEDULES$)/

interface SavedStream {
  readonly config: StreamConfig
  readonly messages: { readonly seq: number; readonly subject: string; readonly base64: string }[]
}

export async function saveStreams(nats: NatsCluster, file: string): Promise<void> {
  const connection = await connect({ servers: nats.urls })
  try {
    const { streams } = await jetstreamManager(connection)
    const saved: SavedStream[] = []
    for await (const { config, state } of streams.list()) {
      if (!SAVED_STREAMS.test(config.name)) continue
      const messages: SavedStream['messages'] = []
      for (let seq = Math.max(state.first_seq, 1); seq <= state.last_seq; seq++) {
        const message = await streams.getMessage(config.name, { seq })
        if (message === null) continue
        const base64 = Buffer.from(message.data).toString('base64')
        messages.push({ seq, subject: message.subject, base64 })
      }
      assert.equal(messages.length, state.messages, config.name)
      saved.push({ config, messages })
    }
    writeFileSync(file, `${JSON.stringify(saved)}\n`)
  } finally {
    await connection.close()
  }
}

/** Whether any saved message contains the text. */
export function streamsContain(file: string, text: string): boolean {
  return (JSON.parse(readFileSync(file, 'utf8')) as SavedStream[]).some(({ messages }) =>
    messages.some(({ base64 }) => Buffer.from(base64, 'base64').includes(text)),
  )
}

export async function loadStreams(nats: NatsCluster, file: string): Promise<void> {
  const connection = await connect({ servers: nats.urls })
  try {
    const manager = await jetstreamManager(connection, { timeout: 60_000 })
    const client = manager.jetstream()
    for (const { config, messages } of JSON.parse(readFileSync(file, 'utf8')) as SavedStream[]) {
      await manager.streams.add(config)
      for (const subject of new Set(messages.map((message) => message.subject))) {
        await untilStreamIsRouted(client, subject)
      }
      let last = 0
      for (const { seq, subject, base64 } of messages) {
        // Copies fill a gap. Catalogs keep one message per subject, and other streams have gaps only at the start.
        while (last < seq) last = (await client.publish(subject, Buffer.from(base64, 'base64'))).seq
      }
      const first = messages[0]?.seq ?? 1
      if (first > 1) await manager.streams.purge(config.name, { seq: first })
      assert.equal((await manager.streams.info(config.name)).state.messages, messages.length)
    }
  } finally {
    await connection.close()
  }
}

interface StoredMessage {
  readonly stream: string
  readonly seq: number
  readonly text: string
}

export async function lastMessage(
  nats: NatsCluster,
  stream: string,
  subject: string,
): Promise<StoredMessage> {
  const message = await withStreams(nats, (streams) =>
    streams.getMessage(stream, { last_by_subj: subject }),
  )
  assert.ok(message, `${stream} has a message on ${subject}`)
  return { stream, seq: message.seq, text: Buffer.from(message.data).toString('latin1') }
}

/** Waits until the logs of all nodes have moved into shards. */
export function untilNoNodeStream(nats: NatsCluster): Promise<void> {
  const areGone = async (): Promise<boolean> => (await nats.nodeStreams()).length === 0
  return until('the streams of the nodes are deleted', areGone, { ...CLUSTER_WAIT, everyMs: 500 })
}

/** Of the only node's replica stream. */
export async function lastOwnerRecord(nats: NatsCluster): Promise<StoredMessage> {
  const [stream = '', ...others] = await nats.nodeStreams()
  assert.deepEqual(others, [])
  return lastMessage(nats, stream, `tsq.owner.${stream.slice('TSQ_'.length)}`)
}

export async function deleteStream(nats: NatsCluster, stream: string): Promise<void> {
  assert.ok(await withStreams(nats, (streams) => streams.delete(stream)))
}

async function withStreams<T>(
  nats: NatsCluster,
  use: (streams: StreamAPI) => Promise<T>,
): Promise<T> {
  const connection = await connect({ servers: nats.urls })
  try {
    return await use((await jetstreamManager(connection, { timeout: 60_000 })).streams)
  } finally {
    await connection.close()
  }
}
