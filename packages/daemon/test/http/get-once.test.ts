import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

import { getOnce } from '../../src/index.ts'

/** Unprivileged ports that `fetch` refuses. */
const BLOCKED_PORTS = [10_080, 6_697, 6_679, 6_669, 6_668, 6_667, 6_666, 6_665, 6_566]

test('a request reaches a port that fetch refuses', async () => {
  await using server = createServer((_, response) => response.end('OK'))
  for (const port of BLOCKED_PORTS) {
    await once(server.listen(port, '127.0.0.1'), 'listening').catch(() => {})
    if (server.listening) break
  }
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/ping`
  await assert.rejects(fetch(url), ({ cause }: Error) => /bad port/.test(String(cause)))
  assert.deepEqual(await getOnce(url, 20_000), { status: 200, text: 'OK' })
})

test('a request with a signal still times out after a garbage collection', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  await using server = createServer((_, response) => response.write('never ends'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const timedOut = assert.rejects(getOnce(url, 200, new AbortController().signal), {
    name: 'TimeoutError',
  })
  await nextTurn()
  collect()
  await timedOut
})
