// A queue is one log in Node, Python and Go: on two nodes without replication, it lives on the one that is named.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqlookupd } from '@tsq/nsqlookupd'
import { NsqdProcess, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { prepareOrSkip } from '../skip.ts'
import { buildDriver, Caller, type Calls, type Fields, LANGUAGES } from './driver.ts'
import { nodeCaller } from './job-calls/node-caller.ts'

const REFUSAL = /a queue is one log.*Either name one node, or replicate the topic/
const JOB = { id: 'a', data: { to: 'ann' } }

test(
  'all languages refuse several nodes, and use one that is named',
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
    const listed = (count: number, path: string) =>
      until(`${count} are listed`, async () => {
        const response = await fetch(`http://${lookupd.httpAddress}${path}`)
        return ((await response.json()) as { producers?: unknown[] }).producers?.length === count
      })
    await listed(2, '/nodes')

    await using opened = new AsyncDisposableStack()
    const open = (language: string, nodes: readonly NsqdProcess[]): Calls => {
      const addresses = nodes.map(({ httpAddress }) => httpAddress)
      if (language === 'node') {
        const connection = nodes.length > 1 ? lookupd.httpAddress : addresses[0]!
        return nodeCaller(opened.use(new Queue(language, { connection }).on('error', () => {})))
      }
      const driver = drivers[LANGUAGES.findIndex((one) => one === language)]!
      return opened.use(
        new Caller([...driver, JSON.stringify({ urls: addresses, topic: language })]),
      )
    }

    for (const language of ['node', ...LANGUAGES]) {
      await t.test(language, async () => {
        const both = open(language, [first, second])
        await assert.rejects(both.call('add', JOB), REFUSAL)
        await assert.rejects(both.call('find', { id: 'a' }), REFUSAL)
        await assert.rejects(both.call('counts'), REFUSAL)
        for (const nsqd of [first, second])
          assert.doesNotMatch(
            await nsqd.get('/stats?format=json'),
            new RegExp(`"topic_name":"${language}"`),
          )

        // Each node has a queue of this name, and discovery lists both.
        const [here, there] = [open(language, [first]), open(language, [second])]
        await there.call('add', JOB)
        await here.call('add', { ...JOB, id: 'b' })
        await listed(2, `/lookup?topic=${language}`)
        assert.equal(await here.call('find', { id: 'a' }), null)
        assert.equal((await here.call<Fields>('counts'))['waiting'], 1)
        assert.equal(await there.call('cancel', { id: 'a' }), true)
        await assert.rejects(open(language, [second, first]).call('add', JOB), REFUSAL)
      })
    }
  },
)
