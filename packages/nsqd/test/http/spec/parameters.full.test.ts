import assert from 'node:assert/strict'
import { test } from 'node:test'

import { callRoute, HttpError } from '@tsq/daemon'

import { lookupRoutes } from '../../../src/gossip/routes.ts'
import { withClusterScope } from '../../../src/http/cluster/cluster-routes.ts'
import { nsqdRoutes } from '../../../src/http/routes.ts'
import { endpointOf } from '../../../src/http/spec/endpoints.ts'
import { post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const ID = '0'.repeat(16)
/** With these, no route ends before it has reached each of its parameters. */
const VALUES: Record<string, string> = {
  topic: 't',
  channel: 'c',
  name: 's',
  node: 'n',
  id: ID,
  with: 'settings',
  with_channels: 'false',
  after: ID,
  key: 'k',
  skip_if_taken: 'false',
  ttl: '1h',
  priority: '0',
  defer: '0',
  answer: 'id',
  binary: 'false',
  state: 'waiting',
  limit: '1',
  limit_bytes: '1',
  max_bytes: '1',
  where: 'json:/a=1',
  job_name: 'a',
  why: 'rejected',
  dry_run: 'false',
  discard: 'false',
  preview: 'false',
  cluster: 'false',
  request_id: 'r',
  tombstone: 'false',
  max_pause: '5s',
  from: 'beginning',
  to: 'beginning',
  keep_unread: 'false',
  format: 'json',
  include_clients: '0',
  include_channels: '0',
  include_mem: '0',
  relayed: 'true',
  seconds: '1',
  rate: '0',
  copy: 'c',
  skip: '1:1',
  unlisted: 'false',
  repeat: 'node',
  max: '1',
  wait: '0',
  lease: '1s',
  delay: '1s',
  encoding: 'auto',
  stopping: 'false',
  reason: 'unhandled',
  after_run: 'false',
  headers_json: '{}',
  declared: 'false',
  existing: '',
  queue: 'false',
  renew: 'false',
  replicated: 'false',
  several_nodes: 'false',
  durable: 'false',
  partitions: '1',
  events: 'false',
  if_id: '0'.repeat(16),
  result_json: '1',
  result_error: 'why',
  progress_json: '1',
}
/** `opt` is part of the path, and the other routes are nsqlookupd's own. */
const NOT_FROM_THE_TABLE = ['/config/:opt', '/lookup', '/channels', '/departed', '/nodes']

test('every declared parameter is read through its parser in the table', async (t) => {
  const nsqd = await runNsqd(t, { debugEndpoints: true })
  const gossip = { tombstones: { add: () => {} } } as never
  const unread: string[] = []
  let checked = 0
  for (const route of [...withClusterScope(nsqdRoutes(nsqd), nsqd), ...lookupRoutes(gossip)]) {
    if (NOT_FROM_THE_TABLE.includes(route.path)) continue
    const { required, optional, body } = endpointOf(route)
    const parameters = Object.entries({ ...required, ...optional })
    for (const [name, parameter] of parameters) {
      await post(nsqd, '/topic/create?topic=t')
      await post(nsqd, '/channel/create?topic=t&channel=c')
      const query = new URLSearchParams(
        parameters.map(([one]) => [one, VALUES[one]!] as [string, string]),
      )
      if (route.path === '/channel/create') query.set('channel', `new${checked}`)
      // A reason excludes a delay.
      if (route.path === '/postpone') query.set('delay', '0')
      if (name === 'unlisted') query.delete('channel')
      // A position belongs to one node, unless the topic is partitioned.
      // With a position, the request also says itself which messages the channel gets.
      if (name === 'cluster' || name === 'request_id' || name === 'discard') query.delete('from')
      // The topic has no order, so a key would be refused first.
      if (route.path.endsWith('pub') && name !== 'key') query.delete('key')
      if (route.path === '/mpub' && name === 'key') query.set('key', '')
      // It excludes `defer`.
      if (route.path === '/pub' && name !== 'delay') query.delete('delay')
      if (name === 'cluster' && route.path === '/channel/seek') continue
      const parse = t.mock.method(parameter, 'parse', () => {
        throw HttpError.withoutCode(418, name)
      })
      const target = `${route.path}?${query.toString()}`
      const { status } = await callRoute([route], route.method, target, body && '{}')
      parse.mock.restore()
      if (status !== 418) unread.push(`${route.method} ${route.path} ${name}`)
      checked++
    }
  }
  assert.deepEqual(unread, [])
  assert.ok(checked > 100)
})

test('a tombstone is passed on unless it was relayed', async () => {
  const mayRelay: boolean[] = []
  const tombstones = {
    add: (_topic: string, _node: string, may: boolean) => void mayRelay.push(may),
  }
  for (const query of ['', '&relayed=false', '&relayed=true'])
    await callRoute(
      lookupRoutes({ tombstones } as never),
      'POST',
      `/topic/tombstone?topic=t&node=n${query}`,
    )
  assert.deepEqual(mayRelay, [true, true, false])
})
