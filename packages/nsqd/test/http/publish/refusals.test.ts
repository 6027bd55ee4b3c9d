import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PublishFailure } from '@tsq/broker'
import type { HttpError, HttpRequest, Route } from '@tsq/daemon'

import { publishRoutes } from '../../../src/http/publish/publish-routes.ts'
import type { Nsqd } from '../../../src/nsqd.ts'

/** Replication without a quorum. Only the topic `replicated` is replicated. */
const replication = {
  isReplicated: (topic: string) => topic === 'replicated',
}

async function respond(
  { handle }: Route,
  topic: string,
  field: 'message' | 'detail' = 'message',
): Promise<unknown> {
  const query = new Map([['topic', topic]])
  const request = { query, headers: {}, body: Buffer.from('body') }
  try {
    return await handle(request as unknown as HttpRequest)
  } catch (error) {
    return (error as HttpError)[field]
  }
}

function keepsTraces(): boolean {
  return false
}

/** @param failure the disk's error. */
function refusing(failure?: Error): Route {
  const refuse = (): never => {
    throw new PublishFailure(failure ? 'disk' : 'replication', failure?.message ?? 'refused')
  }
  const broker = {
    refusal: undefined,
    failure: () => failure,
    find: () => undefined,
    topicForClient: refuse,
    keepsTraces,
  }
  const flow = { refusals: { failed() {} } }
  return publishRoutes({ options: {}, broker, flow, replication } as unknown as Nsqd)[0]!
}

test('a refused publish gets NOT_REPLICATED only for a replicated topic', async () => {
  assert.equal(await respond(refusing(), 'replicated'), 'NOT_REPLICATED')
  assert.equal(await respond(refusing(), 'other'), 'EXITING')
  assert.equal(await respond(refusing(new Error('ENOSPC')), 'replicated'), 'EXITING')
})

test("a publish that the disk has refused gets the disk's error as its detail", async () => {
  assert.equal(await respond(refusing(new Error('ENOSPC')), 'other', 'detail'), 'ENOSPC')
})
