import assert from 'node:assert/strict'
import { createServer } from 'node:https'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { LookupError } from '../../src/errors.ts'
import {
  lookUpTopic,
  parseLookupdAddress,
  type LookupTarget,
  UnknownTopicError,
} from '../../src/lookup/lookup.ts'
import { LookupPoller } from '../../src/lookup/lookup-poller.ts'
import { TEST_CERT, TEST_KEY } from '@tsq/testing'

/** A poller over fake nsqlookupd. `answers` has their responses, by IP address or else by host. */
function makePoller(lookupds: readonly string[]) {
  const responses: Record<string, string[] | Error> = {}
  const records: Record<string, string[]> = {}
  const results: string[][] = []
  const errors: string[] = []
  const queried: string[] = []
  const poller = new LookupPoller(
    lookupds.map((text) => parseLookupdAddress(text)),
    {
      intervalMs: 60_000,
      jitter: 0,
      filter: undefined,
      lookUp: ({ url, ip }: LookupTarget) => {
        const key = ip ?? url.hostname
        queried.push(key)
        const response = responses[key] ?? new LookupError('silent', { address: key })
        return response instanceof Error ? Promise.reject(response) : Promise.resolve(response)
      },
      onNodes: (addresses) => results.push(addresses),
      onError: (error) => errors.push(error.message),
      resolve: (host) => {
        const found = records[host]
        return found === undefined
          ? Promise.reject(new Error(`ENOTFOUND ${host}`))
          : Promise.resolve(found)
      },
    },
  )
  return { poller, responses, records, results, errors, queried }
}

function unknownTopic(): LookupError {
  return new UnknownTopicError('404', { address: '', status: 404 })
}

/** Lets all pending requests complete. */
function answered(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve))
}

void test('polls immediately, and again after one interval', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const { poller, responses, queried } = makePoller(['10.0.0.1:4161'])
  responses['10.0.0.1'] = ['a:1']
  t.after(() => poller.stop())
  poller.start()
  await answered()
  t.mock.timers.tick(1)
  for (let round = 1; round <= 3; round++) {
    assert.equal(queried.length, round)
    t.mock.timers.tick(60_000)
    await answered()
  }
})

void test('after a node is lost, polls often for a minute, or until it is stopped', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const { poller, responses, queried } = makePoller(['10.0.0.1:4161'])
  responses['10.0.0.1'] = []
  const secondsWithPolls = async (count: number): Promise<number[]> => {
    const seconds: number[] = []
    for (let second = 0; second < count; second++) {
      await answered()
      if (queried.splice(0).length > 0) seconds.push(second)
      t.mock.timers.tick(1_000)
    }
    return seconds
  }
  poller.pollAfterLoss()
  assert.deepEqual(await secondsWithPolls(5), [0, 1, 3])
  // Another loss starts over.
  poller.pollAfterLoss()
  assert.deepEqual(await secondsWithPolls(100), [0, 1, 3, 7, 15, 23, 31, 39, 47, 55, 63])
  poller.pollAfterLoss()
  await answered()
  poller.stop()
  assert.deepEqual(await secondsWithPolls(10), [0])
})

void test('a failing nsqlookupd keeps its previous result', async () => {
  const { poller, responses, results, errors } = makePoller(['10.0.0.1:4161', '10.0.0.2:4161'])
  responses['10.0.0.1'] = ['a:1', 'b:1']
  responses['10.0.0.2'] = ['b:1', 'c:1']
  await poller.poll()
  responses['10.0.0.1'] = new LookupError('timeout', { address: '' })
  responses['10.0.0.2'] = new LookupError('500', { address: '', status: 500 })
  await poller.poll()
  await poller.poll()
  const all = ['a:1', 'b:1', 'c:1']
  assert.deepEqual(results, [all, all, all])
  assert.equal(errors.length, 2)
  responses['10.0.0.1'] = unknownTopic()
  await poller.poll()
  assert.deepEqual(results.at(-1), ['b:1', 'c:1'], 'a 404 removes its nodes')
})

void test('a name with addresses of both families uses only IPv4', async () => {
  const { poller, records, queried } = makePoller(['lookup.example:4161', 'six.example:4161'])
  records['lookup.example'] = ['fd00::1', '10.0.0.1']
  records['six.example'] = ['fd00::2', 'fd00::3']
  await poller.poll()
  assert.deepEqual(queried.toSorted(), ['10.0.0.1', 'fd00::2', 'fd00::3'])
})

void test('no node is lost when a name moves to an address that does not respond yet', async () => {
  const { poller, responses, records, results } = makePoller(['lookup.example:4161'])
  records['lookup.example'] = ['10.0.0.1']
  responses['10.0.0.1'] = ['a:1']
  await poller.poll()
  records['lookup.example'] = ['10.0.0.2']
  await poller.poll()
  assert.deepEqual(results, [['a:1'], ['a:1']])
  responses['10.0.0.2'] = unknownTopic()
  await poller.poll()
  assert.deepEqual(results.at(-1), [], 'a 404 removes its nodes')
})

void test('every address of a name is queried, and its result is dropped with its DNS record', async () => {
  const { poller, responses, records, results, queried } = makePoller(['lookup.example:4161'])
  records['lookup.example'] = ['10.0.0.1', '10.0.0.2']
  responses['10.0.0.1'] = ['a:1']
  responses['10.0.0.2'] = ['b:1']
  responses['10.0.0.3'] = ['c:1']
  await poller.poll()
  assert.deepEqual(results.at(-1), ['a:1', 'b:1'])
  records['lookup.example'] = ['10.0.0.2', '10.0.0.3']
  await poller.poll()
  assert.deepEqual(results.at(-1), ['b:1', 'c:1'])
  assert.deepEqual(queried, ['10.0.0.1', '10.0.0.2', '10.0.0.2', '10.0.0.3'])
})

void test('a name that fails to resolve keeps its addresses and results', async () => {
  const { poller, responses, records, results, errors } = makePoller(['lookup.example:4161'])
  records['lookup.example'] = ['10.0.0.1', '10.0.0.2']
  responses['10.0.0.1'] = ['a:1']
  responses['10.0.0.2'] = ['b:1']
  await poller.poll()
  delete records['lookup.example']
  responses['10.0.0.2'] = ['b:2']
  await poller.poll()
  assert.deepEqual(results.at(-1), ['a:1', 'b:2'])
  records['lookup.example'] = []
  await poller.poll()
  assert.deepEqual(results.at(-1), ['a:1', 'b:2'])
  assert.deepEqual(errors, [])
})

void test('a name that never resolved is queried directly, so that the error has the reason', async () => {
  const { poller, queried, errors, results } = makePoller(['lookup.example:4161'])
  await poller.poll()
  assert.deepEqual(queried, ['lookup.example'])
  assert.deepEqual(errors, ['silent'])
  assert.deepEqual(results, [[]])
})

void test('IP addresses and localhost are not resolved', async () => {
  const { poller, queried } = makePoller(['10.0.0.1:4161', '[::1]:4161', 'localhost:4161'])
  await poller.poll()
  assert.deepEqual(queried, ['10.0.0.1', '[::1]', 'localhost'])
})

void test('TLS connects to the resolved address and verifies the name', async () => {
  const reply = JSON.stringify({
    producers: [{ broadcast_address: 'n1', tcp_port: 4150, http_port: 4151 }],
  })
  let host: string | undefined
  const server = createServer({ cert: TEST_CERT, key: TEST_KEY }, (request, response) => {
    host = request.headers.host
    response.setHeader('Connection', 'close').end(reply)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const request = { timeoutMs: 5_000, authSecret: '', tls: { ca: TEST_CERT } }
  try {
    const url = parseLookupdAddress(`https://localhost:${port}`)
    assert.deepEqual(await lookUpTopic({ url, ip: '127.0.0.1' }, 't', request), ['n1:4150'])
    assert.equal(host, `localhost:${port}`)
    const elsewhere = {
      url: parseLookupdAddress(`https://elsewhere.example:${port}`),
      ip: '127.0.0.1',
    }
    await assert.rejects(lookUpTopic(elsewhere, 't', request), /does not match certificate/)
    const { tls: _, ...withoutRoot } = request
    await assert.rejects(lookUpTopic({ url }, 't', withoutRoot), /self.signed/)
  } finally {
    server.close()
  }
})

test('while nothing is found, it polls at least every four seconds', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { poller, responses, results } = makePoller(['10.0.0.1:4161'])
  responses['10.0.0.1'] = unknownTopic()
  for (let polls = 1; polls <= 20; polls++) {
    poller.pollSoon()
    t.mock.timers.tick(Math.min(500 * 2 ** polls, 4_000))
    await answered()
    assert.equal(results.length, polls)
  }
  poller.stop()
})

test('a silent nsqlookupd does not hold back the nodes that another has listed', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const results: string[][] = []
  const { promise: late, resolve: answerLate } = Promise.withResolvers<string[]>()
  const lookupds = ['10.0.0.1:4161', '10.0.0.2:4161'].map((text) => parseLookupdAddress(text))
  const poller = new LookupPoller(lookupds, {
    intervalMs: 60_000,
    jitter: 0,
    filter: undefined,
    lookUp: ({ url }) => (url.hostname === '10.0.0.1' ? late : Promise.resolve(['b:4150'])),
    onNodes: (addresses) => results.push(addresses),
    onError: assert.ifError,
  })
  const polled = poller.poll()
  await new Promise(setImmediate)
  for (const _ of [1, 2]) t.mock.timers.tick(500)
  assert.deepEqual(results, [['b:4150']])
  answerLate(['a:4150'])
  await polled
  assert.deepEqual(results.at(-1), ['a:4150', 'b:4150'])
})
