import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ClusterAccess } from '../src/api/cluster/cluster-access.ts'
import { discover } from '../src/api/discover.ts'
import type { Reach, Transport } from '../src/api/transport.ts'
import { SourceError } from '../src/http/upstream-error.ts'
import type { Json } from '../src/shapes.ts'
import type { Getter } from '../src/survey.ts'

const NODES = ['a:1', 'b:1']
const refused = (code: string): SourceError => new SourceError(code, 'a:1', 503, undefined, code)
const TIMEOUT = new SourceError('timeout', 'a:1', 0)

/**
 * Returns a function that runs an operation with these requests, and tells where they went.
 *
 * @param responses to the requests with `cluster=true`, in order. Later ones succeed.
 */
function setUp(
  nsqds: string[],
  responses: (Json | Error)[] = [],
  features = ['results'],
  silent = new Set<string>(),
  needsEachNode?: Reach['needsEachNode'],
  partitions: object[] = [],
) {
  const info = { broadcast_address: 'a', http_port: 1, peers: ['b:1'], features }
  const stats = { topics: [{ topic_name: 't', partitions }], replication: {} }
  const api: Getter = {
    get: async (node, path, _params, read) => {
      if (silent.has(node)) throw new SourceError('timeout', node, 0)
      return read(path === '/info' ? info : stats)
    },
  }
  const servers = { lookupds: [], nsqds }
  const sent: string[] = []
  const transport: Transport = {
    lookupds: [],
    discover: (topic) => discover(api, servers, topic),
    async request(node, { params }) {
      sent.push(params['cluster'] ? `${node} for all` : node)
      const response = params['cluster'] ? (responses.shift() ?? { scope: 'cluster' }) : {}
      if (response instanceof Error) throw response
      return response
    },
    close() {},
  }
  const access = new ClusterAccess(api, transport, servers)
  return async (...methods: ('GET' | 'POST')[]): Promise<string[]> => {
    sent.length = 0
    await access.run(
      { topic: 't', isPerNode: needsEachNode !== undefined, needsEachNode },
      async (chosen) => {
        const { addresses, failed, missed = [] } = await chosen.discover('t')
        sent.push(...failed.map(({ node }) => `${node} failed`))
        sent.push(...missed.map(({ node }) => `${node} missed`))
        for (const node of addresses)
          for (const method of methods)
            await chosen.request(node, { method, path: '/x', params: {} })
      },
    )
    return sent
  }
}

test('one node answers, unless another is not in its cluster', async () => {
  assert.deepEqual(await setUp(NODES)('GET'), ['a:1 for all'])
  assert.deepEqual(await setUp([...NODES, 'c:1'])('GET'), [...NODES, 'c:1'])
})

test('if a load balancer cannot answer, the nodes are asked at their own addresses', async () => {
  const refusals = ['INCOMPLETE', 'UNSUPPORTED_ARG'].map(refused)
  for (const response of [...refusals, {}, { scope: 'node' }])
    assert.deepEqual(await setUp(['lb:1'], [response])('GET'), ['lb:1 for all', ...NODES])
})

test('a change that may have been made is not sent again, and the next goes to another node', async () => {
  for (const responses of [[TIMEOUT], [refused('NOT_REPLICATED')], [{}, refused('INCOMPLETE')]]) {
    const run = setUp(NODES, responses)
    await assert.rejects(run('POST', 'POST'), SourceError)
    assert.deepEqual(await run('POST'), ['b:1 for all'])
  }
  assert.deepEqual(await setUp(NODES, [TIMEOUT])('GET'), ['a:1 for all', ...NODES])
})

test('a node that has made an answer incomplete is not asked for the next', async () => {
  const silent = new Set<string>()
  const run = setUp(NODES, [{ scope: 'cluster' }, refused('INCOMPLETE')], undefined, silent)
  await run('GET')
  silent.add('b:1')
  await run('GET')
  assert.deepEqual(await run('GET'), ['a:1 for all'])
})

test('an operation that needs each node uses a load balancer only to find them', async () => {
  assert.deepEqual(await setUp(['lb:1'], [], undefined, undefined, 'if reachable')('POST'), NODES)
})

test('without the addresses of the nodes, one acts for all only if the catalog takes the change', async () => {
  const silent = new Set(NODES)
  const post = (when: Reach['needsEachNode']) =>
    setUp(['lb:1'], [], undefined, silent, when)('POST')
  assert.deepEqual(await post('if reachable'), ['lb:1 for all'])
  assert.deepEqual(await post('unless partitioned'), ['lb:1'])
})

test('a silent node has failed if the caller named it, and is missed if only its peer did', async () => {
  const silent = new Set(['b:1'])
  const post = (nsqds: string[]) => setUp(nsqds, [], undefined, silent, 'if reachable')('POST')
  assert.deepEqual(await post(NODES), ['b:1 failed', 'a:1'])
  assert.deepEqual(await post(['a:1']), ['b:1 missed', 'a:1'])
})

test('a search fails on a silent peer', async () => {
  const run = setUp(['a:1'], [refused('INCOMPLETE')], undefined, new Set(['b:1']))
  assert.deepEqual(await run('GET'), ['a:1 for all', 'b:1 failed', 'a:1'])
})

test('one node empties a partitioned topic for all, and any other only for itself', async () => {
  for (const partitions of [[], [{ partition: 0 }]]) {
    const run = setUp(['lb:1'], [], undefined, undefined, 'unless partitioned', partitions)
    assert.deepEqual(await run('POST'), partitions.length > 0 ? ['lb:1 for all'] : NODES)
  }
})
