// One nsqd is upgraded on its data path. The fixtures cover stored data in more depth, but not the very commit that users run.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import path from 'node:path'

import { Consumer } from '@tsq/client'
import { NsqdProcess, TempFolder, until } from '@tsq/testing'
import { EventBus, Queue } from 'tsq'

const OURS = path.resolve(import.meta.dirname, '../../..')
const TOPIC = 'orders'
const CHANNEL = 'c'
/** Outlasts the run. */
const LONG_DEFER_MS = 1_800_000
/** How many messages each release gets, and how many of them are finished before the upgrade. */
const PUBLISHED = 300
const FINISHED = 100

const SETTINGS = {
  dedupe_by: 'json:/id',
  retain_for: '1d',
  retain_bytes: '1GB',
  max_attempts: 5,
  retry: '1s..10s',
  ttl: '1d',
  max_depth: 1_000_000,
  rate: 100_000,
}

/**
 * @param older folder of another tsq that is built.
 * @param signal how its nsqd ends.
 * @throws {AssertionError} when a message, an id or a setting is lost.
 */
export async function upgradeDataPath(older: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  using folder = new TempFolder('upgrade')
  const seen = new Set<string>()

  await using before = await start(older, folder.path)
  await before.createTopic(TOPIC, CHANNEL)
  await before.configureTopic(TOPIC, SETTINGS)
  await before.requestOk('POST', `/pub?topic=${TOPIC}&defer=${LONG_DEFER_MS}`, '{"id":"later"}')
  await publish(before, 0)
  await consume(before, seen, FINISHED)
  await before.end(signal)

  await using after = await start(OURS, folder.path)
  const { own } = JSON.parse(await after.get(`/topic/settings?topic=${TOPIC}`)) as { own: object }
  assert.deepEqual(own, SETTINGS)
  await after.requestOk('POST', `/pub?topic=${TOPIC}`, '{"id":0,"isRepeated":true}')
  await publish(after, PUBLISHED)
  await consume(after, seen, 2 * PUBLISHED)
  assert.deepEqual(seen, new Set([...bodiesFrom(0), ...bodiesFrom(PUBLISHED)]))
  assert.equal((await after.channel(TOPIC, CHANNEL))?.deferred_count, 1)
  assert.doesNotMatch(after.output, /damaged|ERROR/)
}

/** An application may be upgraded before its servers, so this checkout's options must work on the older nsqd. */
export async function useOlderServer(older: string): Promise<void> {
  using folder = new TempFolder('upgrade')
  await using nsqd = await start(older, folder.path)
  await useJobOptions(nsqd.httpAddress)
  await useEventOptions(nsqd)
  assert.doesNotMatch(nsqd.output, /ERROR/)
}

async function useJobOptions(connection: string): Promise<void> {
  await using queue = new Queue<string>('documents', { connection, keepResults: true, attempts: 1 })
  const skip = { id: 'taken', name: 'echo', skipIfTaken: true }
  const children = [{ name: 'fail', data: '' }]
  const family = { ...skip, id: 'parent', children, allowFailedChildren: true }
  for (const options of [skip, family]) {
    assert.equal((await queue.add('first', options)).status, 'added')
    assert.equal((await queue.add('other', options)).status, 'duplicate')
  }
  await queue.add('first', { id: 'due', name: 'echo', delay: new Date(Date.now() + LONG_DEFER_MS) })
  await queue.add('replaced', { id: 'due', name: 'echo', replace: true })
  await queue.add('', { id: 'stopped', name: 'outlast' })

  const started = Promise.withResolvers<void>()
  queue.on('failed', () => {})
  queue.work({
    echo: ({ data }) => data,
    fail: () => Promise.reject(new Error('as planned')),
    async outlast({ signal, markCompleted }) {
      started.resolve()
      await once(signal, 'abort')
      markCompleted()
      return 'completed'
    },
  })
  await started.promise
  await queue.cancel('stopped', { running: true })
  const ids = ['taken', 'parent', 'due', 'stopped']
  const results = await Promise.all(ids.map((id) => queue.result(id, { timeout: '30s' })))
  assert.deepEqual(results, ['first', 'first', 'replaced', 'completed'])
}

async function useEventOptions(nsqd: NsqdProcess): Promise<void> {
  await using bus = new EventBus({ connection: nsqd.httpAddress })
  const received: string[] = []
  bus.consume(TOPIC, CHANNEL, (event) => void received.push(event.text()))
  await bus.ready()
  for (const text of ['first', 'other'])
    await bus.publish(TOPIC, text, { id: 'taken', skipIfTaken: true })
  await bus.publish(TOPIC, 'due', { delay: new Date(Date.now() + 100) })
  await until('the last event has come', () => received.includes('due'))
  assert.deepEqual(received, ['first', 'due'])
}

function start(checkout: string, dataPath: string): Promise<NsqdProcess> {
  const command = [process.execPath, path.resolve(checkout, 'packages/tsq/bin/nsqd.js')]
  return NsqdProcess.start({ command, dataPath })
}

function bodiesFrom(firstId: number): string[] {
  return Array.from({ length: PUBLISHED }, (_, i) => JSON.stringify({ id: firstId + i }))
}

async function publish(nsqd: NsqdProcess, firstId: number): Promise<void> {
  const bodies = bodiesFrom(firstId)
  // One has a header, and is deferred so that it is in the channel's window when nsqd stops.
  await nsqd.requestOk('POST', `/pub?topic=${TOPIC}&ttl=30d&defer=1000`, bodies.pop())
  await nsqd.requestOk('POST', `/mpub?topic=${TOPIC}`, bodies.join('\n'))
}

/** Finishes messages until the given number of distinct ones has been seen. */
async function consume(nsqd: NsqdProcess, seen: Set<string>, count: number): Promise<void> {
  const { tcpAddress } = nsqd
  await using consumer = new Consumer({ topic: TOPIC, channel: CHANNEL, nsqd: tcpAddress })
  consumer.run((message) => {
    if (seen.size >= count) consumer.pause()
    seen.add(message.text())
  })
  await until(`${count} messages have come`, () => seen.size >= count)
}
