// Leases in both formats of a checkpoint, the holder of a TCP worker, and a replacement that waits for a leased run.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import path from 'node:path'

import { type DaemonProcess, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  post,
  range,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { billingOf, finishNext, poll, receive, respond } from './http-consumer.ts'

/** The workers' side of the leases. */
const TOKENS = 'tokens.json'
const FLAGS = ['--max-bytes-per-file=1048576']
/** The first holds back the others, which makes the channel too large for format 1. */
const FILLER = range(0, 1_030).map((n) => `[0,${n}]`)
export const TRACKED = { dedupe_by: 'id', track_ids: 'yes' }

type Tokens = Record<string, { readonly token: string }>

export function saveTokens(folder: string, leases: Tokens): void {
  writeFileSync(path.join(folder, TOKENS), `${JSON.stringify(leases, undefined, 2)}\n`)
}

export function loadTokens(folder: string): Tokens {
  return JSON.parse(readFileSync(path.join(folder, TOKENS), 'utf8')) as Tokens
}

/** Subscribes as the same holder each time, and sends the command. */
function connectWorker(nsqd: DaemonProcess, connection: number, command: string): Socket {
  const holder = {
    lease_holder: '9f86d081884c7d65',
    lease_connection: connection,
    lease_grace: 600_000,
  }
  return connectHolder(nsqd, holder, `SUB reclaimed billing\n${command}`)
}

/** @param holder the fields of IDENTIFY that ask for leases. */
export function connectHolder(nsqd: DaemonProcess, holder: object, commands: string): Socket {
  const identity = JSON.stringify({ feature_negotiation: true, msg_timeout: 600_000, ...holder })
  const size = Buffer.alloc(4)
  size.writeUInt32BE(identity.length)
  const socket = connect(nsqd.tcpPort, '127.0.0.1').resume()
  // nsqd may reset the connection when it stops.
  socket.on('error', () => undefined)
  socket.write('  V2IDENTIFY\n')
  socket.write(size)
  socket.write(identity + commands)
  return socket
}

/** Leases two jobs of the topic `running`, one on its second attempt and one with a waiting replacement. */
export async function startRuns(nsqd: DaemonProcess): Promise<Tokens> {
  await post(nsqd, '/pub?topic=running&id=retried', 'retried')
  await respond(nsqd, 'requeue', await receive(nsqd, 'running'))
  const retried = await receive(nsqd, 'running')
  await post(nsqd, '/pub?topic=running&id=replaced', 'replaced')
  const replaced = await receive(nsqd, 'running')
  const url = '/message/replace?topic=running&publish_id=replaced&after_run=true'
  await post(nsqd, url, '{"body":"successor"}')
  return { retried, replaced }
}

export async function assertRuns(nsqd: DaemonProcess, tokens: Tokens): Promise<void> {
  // The replacement's due time has passed, so only the run holds it back.
  assert.equal(await poll(nsqd, 'running'), undefined)
  await respond(nsqd, 'requeue', tokens['retried']!)
  const retried = await receive(nsqd, 'running')
  assert.deepEqual([retried.body, retried.attempts], ['retried', 3])
  await respond(nsqd, 'finish', retried)
  // A replaced run gets no further attempt.
  await respond(nsqd, 'requeue', tokens['replaced']!)
  assert.equal(await finishNext(nsqd, 'running'), 'successor')
  assert.equal(await poll(nsqd, 'running'), undefined)
}

export async function writeLeases(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder, FLAGS)
  for (const topic of ['running', 'large', 'reclaimed']) await createChannel(nsqd, topic, 'billing')
  await setSettings(nsqd, 'topic=running', TRACKED)
  const runs = await startRuns(nsqd)

  const checkpointOf = (topic: string): string =>
    path.join(folder, 'topics', topic, 'billing.channel')
  await setSettings(nsqd, 'topic=large', { order_by: 'json:/0' })
  await post(nsqd, '/mpub?topic=large', [...FILLER, '[1,0]'].join('\n'))
  const leased = [await receive(nsqd, 'large'), await receive(nsqd, 'large')]
  const large = leased.find(({ body }) => body === FILLER[0])!
  // Each of these saves the channel before it responds.
  for (const action of ['pause', 'unpause'])
    await post(nsqd, `/channel/${action}?${billingOf('large')}`)
  const frames = readFileSync(checkpointOf('large'))

  await post(nsqd, '/pub?topic=reclaimed', 'never arrived')
  const worker = connectWorker(nsqd, 1, 'RDY 1\n')
  await until(
    'the worker has a lease',
    async () => (await channelStats(nsqd, 'reclaimed', 'billing'))?.in_flight_count === 1,
  )
  await nsqd.stop()
  worker.destroy()
  // This is the file as a kill would have left it.
  writeFileSync(checkpointOf('large'), frames)
  const magics = ['running', 'large'].map((topic) =>
    readFileSync(checkpointOf(topic), 'latin1').slice(0, 8),
  )
  assert.deepEqual(magics, ['TSQC0001', 'TSQC0002'])
  saveTokens(folder, { ...runs, large })
}

/** A restored lease gets a whole period, whatever the date. */
export async function checkLeases(folder: string): Promise<void> {
  const tokens = loadTokens(folder)
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, FLAGS)
  await assertRuns(nsqd, tokens)

  assert.equal(await poll(nsqd, 'large'), undefined)
  await respond(nsqd, 'finish', tokens['large']!)
  assert.equal(await finishNext(nsqd, 'large'), FILLER[1])

  // The holder's empty list ends its lease, which would otherwise last ten minutes.
  assert.equal(await poll(nsqd, 'reclaimed'), undefined)
  const worker = connectWorker(nsqd, 2, 'RENEW\n\0\0\0\0')
  const { body, attempts } = await receive(nsqd, 'reclaimed').finally(() => worker.destroy())
  assert.deepEqual([body, attempts], ['never arrived', 1])
}
