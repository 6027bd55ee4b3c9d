import assert from 'node:assert/strict'
import { test } from 'node:test'

import { lookupRoutes } from '../../../src/gossip/routes.ts'
import { nsqdRoutes } from '../../../src/http/routes.ts'
import { ENDPOINTS } from '../../../src/http/spec/endpoints.ts'
import { SCOPES } from '../../../src/http/spec/scopes.ts'
import { runNsqd } from '../../support/nsqd.ts'

test('the route table lists exactly the routes that nsqd serves', async (t) => {
  const routes = [
    ...nsqdRoutes(await runNsqd(t, { debugEndpoints: true })),
    ...lookupRoutes({} as never),
  ]
  assert.deepEqual(
    routes.map(({ method, path }) => `${method} ${path}`).toSorted(),
    [...ENDPOINTS.keys()].toSorted(),
  )
})

test('every route states one scope, and only a copy of settings names a topic for one node', () => {
  assert.deepEqual(Object.values(SCOPES).flat().toSorted(), [...ENDPOINTS.keys()].toSorted())
  const withTopic = SCOPES.node.filter((route) => {
    const { required, optional } = ENDPOINTS.get(route)!
    return 'topic' in { ...required, ...optional }
  })
  assert.deepEqual(withTopic, ['GET /topic/settings/copy', 'PUT /topic/settings/copy'])
})
