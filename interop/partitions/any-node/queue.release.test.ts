import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { ReplicatedCluster } from '@tsq/testing/cluster'
import { Queue } from 'tsq'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'

/** Passes each request to the next node, and notes its URL. */
async function balance(t: TestContext, { nodes }: ReplicatedCluster) {
  const urls: string[] = []
  const server = createServer((incoming, outgoing) => {
    const { httpAddress } = nodes[urls.push(incoming.url!) % nodes.length]!
    const options = { method: incoming.method, agent: false }
    const upstream = request(`http://${httpAddress}${incoming.url}`, options, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode!)),
    )
    incoming.pipe(upstream).on('error', () => outgoing.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, urls }
}

test('a queue works with one HTTP address for all nodes, and TCP to one of them', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({ natsServer })
  const { address, urls } = await balance(t, cluster)
  const connection = { address, tcpAddress: cluster.nodes[1]!.tcpAddress }
  await using queue = new Queue<number>('mail', { connection, attempts: 1, keepFinished: '1h' })
  const warnings: unknown[] = []
  queue.on('warning', (text) => warnings.push(text))
  const ids = Array.from({ length: 12 }, (_, i) => `job-${i}`)
  for (const id of ids) await queue.add(0, { id, delay: '1h' })

  urls.length = 0
  for (const id of ids) assert.equal((await queue.find(id))?.state, 'delayed')
  assert.equal(await queue.find('unknown'), undefined)
  assert.equal(urls.filter((url) => url.startsWith('/calls')).length, 13)
  // The others are the occasional look for new nodes.
  assert.ok(urls.length < 2 * 13, urls.join('\n'))

  const first = await queue.list({ limit: 7 })
  const second = await queue.list({ after: first.next })
  assert.deepEqual([...first.jobs, ...second.jobs].map(({ id }) => id).toSorted(), ids.toSorted())
  assert.ok(first.complete && second.complete)

  await queue.pause()
  assert.equal(await queue.isPaused(), true)
  await queue.resume()
  for (const id of ids.slice(0, 3)) assert.equal(await queue.cancel(id), 'cancelled')
  for (const id of ids.slice(3, 6)) assert.equal(await queue.update(id, { data: 1 }), 'updated')
  for (const id of ids.slice(3)) assert.equal(await queue.promote(id), 'promoted')
  let isBroken = true
  let done = 0
  queue.on('failed', () => undefined)
  queue.work(({ data }) => {
    if (isBroken && data === 0) throw new Error('broken')
    done += 1
  })
  await cluster.until('six are dead', async () => (await queue.counts()).dead === 6)
  isBroken = false
  for (const id of ids.slice(6, 9)) assert.equal(await queue.retry(id), 'retried')
  for (const id of ids.slice(9)) assert.equal(await queue.drop(id), 'dropped')
  await cluster.until('six are done', () => done === 6)
  assert.equal((await queue.counts()).dead, 0)
  assert.deepEqual(warnings, [])
})
