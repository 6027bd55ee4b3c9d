// The shipped load balancer configurations, in front of real nodes.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'

import { findFreePort, makeCertificates, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { balancerMissing, BALANCERS, startBalancer } from './balancer.ts'
import { composeHaproxy, generatedHaproxy } from './configs.ts'

const skip = balancerMissing('haproxy') || balancerMissing('nginx')
const tls = makeCertificates()
const ca = readFileSync(tls.ca)

/** Uses a new connection each time. A request without a response has the status 0. */
async function post(url: string, body = '', options: http.RequestOptions = {}) {
  const { request } = url.startsWith('https') ? https : http
  const sent = request(url, { method: 'POST', agent: false, ca, ...options }).end(body)
  try {
    const [response] = (await once(sent, 'response')) as [http.IncomingMessage]
    return { status: response.statusCode, body: await text(response) }
  } catch (error) {
    return { status: 0, body: String(error) }
  }
}

/** Publishes six times. The requests have no timeout, so the balancer must end each. */
async function failuresAt({ url }: { url: string }): Promise<number> {
  let failures = 0
  for (let i = 0; i < 6; i++) if ((await post(`${url}/pub?topic=t`, 'x')).status !== 200) failures++
  return failures
}

async function startNode(): Promise<NsqdProcess> {
  const address = `--https-address=127.0.0.1:${await findFreePort()}`
  const flags = [`--tls-cert=${tls.cert}`, `--tls-key=${tls.key}`, address]
  return NsqdProcess.start({ flags, keepsPorts: true, killsOnDispose: true })
}

test('HAProxy accepts the whole of each configuration', { skip }, async () => {
  using folder = new TempFolder('haproxy')
  const generated = await generatedHaproxy(['192.0.2.1', 'b.example', '[2001:db8::3]'])
  // The check would look the name up.
  for (const config of [composeHaproxy(), generated.replaceAll('b.example', 'localhost')]) {
    writeFileSync(folder.at('config'), config)
    const { status, stderr } = spawnSync('haproxy', ['-c', '-dW', '-f', folder.at('config')])
    assert.equal(status, 0, String(stderr))
  }
})

test('large bodies, headers and abandoned polls reach nsqd', { skip }, async (t) => {
  await using node = await startNode()
  for (const name of BALANCERS) {
    for (const files of [undefined, tls]) {
      await t.test(`${name} ${files ? 'with' : 'without'} TLS`, async () => {
        await using balancer = await startBalancer(name, [node], files)
        const topic = node.uniqueTopicName()
        const url = (route: string): string => `${balancer.url}/${route}?topic=${topic}`
        const receive = `${url('receive')}&channel=c&wait=2m`
        const isPolling = async () => /"ready_count":1/.test(await node.get('/stats?format=json'))

        const abandoned = new AbortController()
        const poll = post(receive, '', { signal: abandoned.signal })
        await until('the poll waits', isPolling)
        abandoned.abort()
        await poll
        await until('nsqd has ended the poll', async () => !(await isPolling()))

        const trace = 't'.repeat(12_000)
        await post(url('pub'), 'first', { headers: { 'X-Nsqext-trace_id': trace } })
        assert.ok((await post(receive)).body.includes(`"trace_id":"${trace}"`))
        const batch = `${'x'.repeat(1_000_000)}\n`.repeat(5)
        assert.deepEqual(await post(url('mpub'), batch), { status: 200, body: 'OK' })
      })
    }
  }
})

test('a publish whose response is lost is not sent to another node', { skip }, async (t) => {
  let publishes = 0
  const server = http.createServer((request, response) => {
    if (request.method === 'GET') response.end('OK')
    else {
      publishes++
      request.socket.destroy()
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const node = { httpAddress: `127.0.0.1:${(server.address() as AddressInfo).port}` }
  for (const name of BALANCERS) {
    publishes = 0
    await using balancer = await startBalancer(name, [node, node])
    assert.notEqual((await post(`${balancer.url}/pub?topic=t`, 'once')).status, 200)
    assert.equal(publishes, 1, name)
  }
})

test('publishes continue with a frozen node and through restarts', { skip }, async () => {
  await using first = await startNode()
  await using second = await startNode()
  const nodes = [first, second]
  await using haproxy = await startBalancer('haproxy', nodes, tls)
  await using nginx = await startBalancer('nginx', nodes, tls)
  const failures = () => Promise.all([haproxy, nginx].map(failuresAt))
  const countInLog = (word: string): number => haproxy.log.split(word).length
  const allAreUp = () =>
    until('HAProxy uses both', () => countInLog('is UP') === countInLog('is DOWN'))

  first.signal('SIGSTOP')
  // HAProxy cannot move the one connection that the frozen node's kernel has accepted.
  const [throughHaproxy, throughNginx] = await failures()
  assert.ok(throughHaproxy! <= 1, haproxy.log)
  assert.equal(throughNginx, 0, nginx.log)
  first.signal('SIGCONT')
  await allAreUp()
  for (const node of nodes.toReversed()) {
    await node.end('SIGTERM')
    assert.deepEqual(await failures(), [0, 0])
    await node.restart()
    await allAreUp()
  }
})
