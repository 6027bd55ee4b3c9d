import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { JobCaller } from '../../src/calls/job-caller.ts'

void test('the search after a silent node does not wait for that node again', async (t) => {
  const paths: string[] = []
  const server = createServer(({ url }) => void paths.push(url!))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  const [silent, other] = [`127.0.0.1:${port}`, `localhost:${port}`]
  const caller = new JobCaller({ nsqd: [silent, other], requestTimeoutMs: 500 })
  t.after(() => caller.close())
  caller.suggest('t', silent)
  for (const _ of [1, 2])
    await assert.rejects(caller.ask({ op: 'find', topic: 't', id: 'a' }), { code: 'INCOMPLETE' })
  assert.deepEqual(
    paths.map((path) => path.split('?')[0]),
    ['/calls', '/stats'],
  )
})
