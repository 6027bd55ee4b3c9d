// A relay in the application's process, with the `connection` of a queue.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { after, test } from 'node:test'

import { findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { openBroker, type OutboxRelayOptions, Queue, startOutboxRelay } from 'tsq'

import { connect, outboxCommand } from './setup.ts'

const skip = postgresMissing()
const postgres = skip === false ? await TestPostgres.start() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
const url = postgres?.url ?? ''
if (postgres !== undefined) await outboxCommand('create', `--postgres-url=${url}`)

const log: string[] = []
const add = (line: string): void => void log.push(line)
const logger = { debug: add, info: add, warn: add, error: add }

function start(options: Partial<OutboxRelayOptions>) {
  return startOutboxRelay({ postgresUrl: url, logger, ...options })
}

async function relayOne(connection: OutboxRelayOptions['connection']): Promise<void> {
  await using db = await connect(url)
  await using queue = new Queue('mail', { connection }).on('error', () => {})
  const seen: unknown[] = []
  queue.work(({ data }) => void seen.push(data))
  await queue.ready()
  await db.query("INSERT INTO tsq_outbox (topic, body) VALUES ('mail', '7')")
  await until('the job has run', () => seen.includes(7))
}

test('the relay takes every form of connection', { skip }, async () => {
  using folder = new TempFolder('relay')
  await using nsqd = await NsqdProcess.start()
  await using broker = await openBroker({ inMemory: true })
  const { httpAddress: address, tcpAddress } = nsqd
  const file = folder.at('connection.toml')
  writeFileSync(file, `lookupd_http_addresses = "${address}"\nnsqd_tcp_addresses = "${tcpAddress}"`)
  for (const connection of [
    new URL(`http://${address}`),
    { address, tcpAddress },
    { file },
    broker,
  ]) {
    await using relay = await start({ connection })
    await relayOne(connection)
    assert.equal(relay.isActive, true)
  }
  await assert.rejects(start({ connection: tcpAddress }), /is nsqd's TCP port; use/)
  await assert.rejects(start({ connection: address, nsqd: tcpAddress }), /give either connection/)
  await assert.rejects(start({ connection: { host: 'a' } as never }), /connection must be/)
  await assert.rejects(start({}), /connection as for Queue/)
})

test('it starts before nsqd, and follows it to another TCP port', { skip }, async () => {
  const connection = `127.0.0.1:${await findFreePort()}`
  await using relay = await start({ connection })
  assert.equal(relay.problem, 'no nsqd is connected')
  assert.match(log.join('\n'), /connection refused\); retrying/)
  for (let starts = 0; starts < 2; starts++) {
    await using nsqd = await NsqdProcess.start({ flags: [`--http-address=${connection}`] })
    await relayOne(nsqd.httpAddress)
  }
})
