// One table of cases for `find` and `cancel` in Node, Python and Go, on two nodes without replication.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Nsqlookupd } from '@tsq/nsqlookupd'
import { NsqdProcess, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { prepareOrSkip } from '../skip.ts'
import { buildDriver, Caller, LANGUAGES, type TestJob } from './driver.ts'

type Fate = 'delayed' | 'running' | 'completed' | 'dead' | 'cancelled' | 'absent'
/** What has become of two jobs with one id, each on its own node, and what `find` then shows. */
type Case = readonly [earlier: Fate, later: Fate, withRecords: string, without: string]

const CASES: readonly Case[] = [
  ['absent', 'absent', 'none', 'none'],
  ['absent', 'completed', 'completed', 'completed'],
  ['completed', 'completed', 'completed', 'completed'],
  ['completed', 'dead', 'dead', 'dead'],
  ['dead', 'completed', 'completed', 'completed'],
  ['dead', 'dead', 'dead', 'dead'],
  ['cancelled', 'completed', 'completed', 'completed'],
  ['completed', 'cancelled', 'cancelled', 'completed'],
  ['dead', 'running', 'running', 'running'],
  ['completed', 'delayed', 'delayed', 'delayed'],
  ['delayed', 'delayed', 'delayed', 'delayed'],
]
/** For calls that wait for a stopped node until they give up. */
const TIMEOUT_MS = 3_000

interface Library {
  readonly name: string
  /** The job's state and data. */
  find(id: string): Promise<[state: string, data: unknown]>
  cancel(id: string): Promise<boolean>
}

async function post(nsqd: NsqdProcess, target: string, body: unknown = {}): Promise<Response> {
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, {
    method: 'POST',
    body: JSON.stringify(body),
  })
  assert.equal(response.status, 200, target)
  return response
}

/** Adds a job to one node, and brings it to its fate. */
async function stage(
  nsqd: NsqdProcess,
  topic: string,
  id: string,
  to: string,
  fate: Fate,
): Promise<void> {
  if (fate === 'absent') return
  const isDelayed = fate === 'delayed' || fate === 'cancelled'
  await post(nsqd, `/pub?topic=${topic}&id=${id}${isDelayed ? '&defer=1h' : ''}`, { to })
  if (fate === 'cancelled') await post(nsqd, `/message/cancel?topic=${topic}&publish_id=${id}`)
  if (!isDelayed) {
    const received = await post(nsqd, '/receive', { topic, channel: 'workers', lease: '10m' })
    const { token } = ((await received.json()) as { messages: { token: string }[] }).messages[0]!
    if (fate !== 'running') await post(nsqd, fate === 'dead' ? '/reject' : '/finish', { token })
  }
  const endMs = Date.now()
  await until('the next job gets a later time', () => Date.now() > endMs + 2)
}

function librariesOf(
  t: TestContext,
  queue: Queue,
  urls: readonly string[],
  drivers: readonly string[][],
): Library[] {
  const node: Library = {
    name: 'node',
    async find(id) {
      const job = await queue.find(id)
      return [
        job?.outcome === 'completed' ? 'completed' : (job?.state ?? 'none'),
        (job?.data as TestJob | undefined)?.to,
      ]
    },
    cancel: async (id) => (await queue.cancel(id)) === 'cancelled',
  }
  const others = LANGUAGES.map((name, i): Library => {
    const caller = new Caller([
      ...drivers[i]!,
      JSON.stringify({ urls, topic: queue.name, timeoutMs: TIMEOUT_MS }),
    ])
    t.after(() => caller[Symbol.dispose]())
    return {
      name,
      async find(id) {
        const { completed, state = 'none', data } = (await caller.find(id)) ?? {}
        return [completed === true ? 'completed' : String(state), (data as TestJob | null)?.to]
      },
      cancel: (id) => caller.cancel(id),
    }
  })
  return [node, ...others]
}

for (const keepsRecords of [true, false]) {
  test(
    `all languages agree on a reused id, ${keepsRecords ? 'with' : 'without'} records`,
    { timeout: 300_000 },
    async (t) => {
      const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
      if (drivers === undefined) return
      await using lookupd = await Nsqlookupd.start({
        tcpAddress: '127.0.0.1:0',
        httpAddress: '127.0.0.1:0',
        broadcastAddress: '127.0.0.1',
      })
      const start = (id: number) =>
        NsqdProcess.start({
          killsOnDispose: true,
          flags: [
            `--node-id=${id}`,
            `--lookupd-tcp-address=${lookupd.tcpAddress}`,
            '--broadcast-address=127.0.0.1',
          ],
        })
      await using first = await start(1)
      await using second = await start(2)
      const nodes = [first, second]
      await until('both are listed', async () => {
        const response = await fetch(`http://${lookupd.httpAddress}/nodes`)
        return ((await response.json()) as { producers: unknown[] }).producers.length === 2
      })
      const topic = 'mail'
      await using queue = new Queue(topic, {
        connection: lookupd.httpAddress,
        timeoutMs: TIMEOUT_MS,
        ...(keepsRecords && { keepFinished: '1h' }),
      })
      await queue.ready()
      const libraries = librariesOf(
        t,
        queue,
        nodes.map(({ httpAddress }) => `http://${httpAddress}`),
        drivers,
      )

      for (const library of libraries) {
        for (const [earlier, later, withRecords, without] of CASES) {
          for (const at of [0, 1]) {
            const id = `${library.name}-${earlier}-${later}-${at}`
            await stage(nodes[1 - at]!, topic, id, 'earlier', earlier)
            await stage(nodes[at]!, topic, id, 'later', later)
            const [state, data] = await library.find(id)
            assert.equal(state, keepsRecords ? withRecords : without, id)
            if (state === later && earlier !== 'delayed') assert.equal(data, 'later', id)
            assert.equal(await library.cancel(id), later === 'delayed', id)
            assert.notEqual((await library.find(id))[0], 'delayed', id)
          }
        }
      }

      // While a node is stopped, only a pending job gives an answer.
      await stage(second, topic, 'ended', 'earlier', 'completed')
      for (const { name } of libraries) await stage(second, topic, name, 'later', 'delayed')
      queue.on('error', () => undefined)
      await first.end('SIGKILL')
      const stopped = new RegExp(first.httpAddress)
      const checks = libraries.map(async (library) => {
        assert.deepEqual(await library.find(library.name), ['delayed', 'later'])
        assert.equal(await library.cancel(library.name), true)
        await assert.rejects(library.find('ended'), stopped)
        await assert.rejects(library.cancel('unknown'), stopped)
      })
      await Promise.all(checks)
    },
  )
}
