// Input that is valid, but may not mean what it seems to.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'

import { Admin, Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

async function warningsFrom(url: string, method: string, body?: object): Promise<string> {
  const response = await fetch(url, { method, ...(body && { body: JSON.stringify(body) }) })
  assert.equal(response.status, 200)
  return ((await response.json()) as { warnings: string[] }).warnings.join('\n')
}

test('every way to give a filter says how == is read', async (t) => {
  const { httpAddress } = await startNsqd(t)
  await using queue = new Queue('mail', { connection: httpAddress })
  await queue.add({ to: 'bob' })
  await queue.add({ to: '=bob' }, { id: 'literal' })
  const where = 'json:/to==bob'
  const warning = /the exact value "=bob" at "\/to"/

  const { jobs, warnings } = await queue.list({ where })
  assert.deepEqual(
    jobs.map(({ id }) => id),
    ['literal'],
  )
  assert.match(warnings.join(), warning)
  for (const verb of ['list', 'dead list', 'dead return', 'dead drop']) {
    const line = `${verb} mail workers --where=${where} --nsqd-http-address=${httpAddress}`
    assert.match((await tsq(...line.split(' '))).err, warning, verb)
  }
  for (const [method, path] of [
    ['GET', '/channel/messages'],
    ['GET', '/dead/list'],
    ['POST', '/dead/return'],
    ['POST', '/dead/drop'],
  ] as const) {
    const url = `http://${httpAddress}${path}?topic=mail&channel=workers&where=${where}`
    assert.match(await warningsFrom(url, method), warning, path)
  }
})

test('nsqd says how it reads a past time or a doubtful rate, and Admin sends its zone', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const url = `http://${httpAddress}/topic/settings?topic=mail`
  const local = { hold_until: '9000-01-31 07:00' }
  assert.match(await warningsFrom(url, 'PUT', { hold_until: '2000-01-31Z' }), /nothing is held/)
  assert.match(await warningsFrom(url, 'PUT', { rate: '100/M' }), /read as minutes/)
  assert.equal(await warningsFrom(url, 'PUT', { hold_until: 'off', rate: '100/m' }), '')

  using admin = new Admin({ nsqd: httpAddress })
  const { nodes, warnings } = await admin.setTopicSettings('mail', local)
  assert.deepEqual(warnings, [])
  assert.equal(nodes[0]!.settings['hold_until'], new Date(9000, 0, 31, 7).toISOString())
})

const requestsWith = (time: string): [string, string, object?][] => [
  ['POST', `/channel/create?channel=created&from=${time}`],
  ['POST', `/channel/seek?channel=old&to=${time}`],
  ['POST', `/receive?wait=0s&channel=polled&from=${time}`],
  ['PUT', '/topic/settings?channel=old', { hold_until: time }],
  ['PUT', '/topic/settings?channel=old', { 'hold-until': time }],
  ['PUT', '/channel/declare?channel=declared', { settings: { hold_until: time } }],
]

test('nsqd refuses a time without a zone, and changes nothing', async (t) => {
  const { httpAddress, tcpAddress } = await startNsqd(t)
  using admin = new Admin({ nsqd: httpAddress })
  await admin.createChannel('mail', 'old')
  const send = (method: string, path: string, body?: object): Promise<Response> =>
    fetch(`http://${httpAddress}${path}&topic=mail`, {
      method,
      ...(body && { body: JSON.stringify(body) }),
    })
  for (const request of ['2026-01-31T07:00', '2026-01-31'].flatMap(requestsWith)) {
    const response = await send(...request)
    assert.equal(response.status, 400, request[1])
    assert.match(await response.text(), /needs its zone|add a zone/, request[1])
  }
  const socket = connect(Number(tcpAddress.split(':')[1]), '127.0.0.1')
  t.after(() => socket.destroy())
  socket.write('  V2SUB mail subscribed from=2026-01-31T07:00\n')
  assert.match(String(await once(socket, 'data')), /E_INVALID.*needs its zone/)
  const { out } = await tsq('channel', 'list', 'mail', `--nsqd-http-address=${httpAddress}`)
  assert.match(out, /old/)
  assert.doesNotMatch(out, /created|polled|declared|subscribed/)

  for (const request of requestsWith('2026-01-31T07:00Z'))
    assert.equal((await send(...request)).status, 200, request[1])
  await admin.createChannel('mail', 'local', { from: '2026-01-31T07:00' })
  await admin.seek('mail', 'local', '2026-01-31 07:00')
})
