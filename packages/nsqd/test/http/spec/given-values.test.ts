import assert from 'node:assert/strict'
import { test } from 'node:test'

import { callRoute } from '@tsq/daemon'

import { nsqdRoutes } from '../../../src/http/routes.ts'
import { post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

test("tsq's own routes refuse an invalid value before their handlers run", async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=c')
  for (const [method, target, name] of [
    ['PUT', '/topic/settings?topic=t&dry_run=true&max_pause=soon', 'MAX_PAUSE'],
    ['POST', '/channel/seek?topic=t&channel=c&to=end&keep_unread=false&cluster=maybe', 'CLUSTER'],
    ['GET', '/peek?topic=unknown&limit=many', 'LIMIT'],
  ] as const) {
    const { status, text } = await callRoute(
      nsqdRoutes(nsqd),
      method,
      target,
      method === 'PUT' ? '{}' : undefined,
    )
    assert.deepEqual([status, JSON.parse(text).message], [400, `INVALID_ARG_${name}`], target)
  }
})
