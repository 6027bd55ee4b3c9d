import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqlookupd } from '@tsq/nsqlookupd'
import { until } from '@tsq/testing'

import { startNsqd } from '../support/tsq.ts'

async function send(
  { httpAddress }: { readonly httpAddress: string },
  line: string,
): Promise<string> {
  const [method, url] = line.split(' ') as [string, string]
  const body = url.startsWith('/pub') ? 'x' : null
  const response = await fetch(`http://${httpAddress}${url}`, { method, body })
  return `${response.status} ${await response.text()}`
}

test('nodes that only share an nsqlookupd say that they cannot answer for each other', async (t) => {
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
  })
  const start = async (id: string) => {
    const nsqd = await startNsqd(t, undefined, {
      nsqlookupdTcpAddresses: [lookupd.tcpAddress],
      topics: [{ match: '*', dedupe_by: 'id', track_ids: true }],
    })
    await send(nsqd, `POST /pub?topic=t&id=${id}`)
    await send(nsqd, 'POST /channel/create?topic=t&channel=c')
    await until('it is listed', async () =>
      (await send(lookupd, 'GET /lookup?topic=t')).includes(`"http_port":${nsqd.httpPort}`),
    )
    return nsqd
  }
  const first = await start('a')
  const find = (id: string, cluster = true) =>
    send(first, `GET /message?topic=t&publish_id=${id}&cluster=${cluster}`)
  const onChannel = (route: string) => send(first, `${route}?topic=t&channel=c&cluster=true`)
  assert.match(await find('b'), /^404/)
  assert.match(await onChannel('GET /channel/counts'), /^200.*"scope":"cluster"}/)
  assert.equal(await onChannel('POST /channel/pause'), '200 ')

  const second = await start('b')
  assert.match(await find('a', false), /^200.*"scope":"node"/)
  assert.match(await find('b', false), /^404.*other nodes may have it/)
  assert.match(await find('a'), /^200.*"scope":"node","missing"/)
  assert.match(await find('b'), /^503.*INCOMPLETE.*do not replicate/)
  for (const route of ['GET /channel/counts', 'GET /dead/list', 'POST /dead/return'])
    assert.match(await onChannel(route), /^503.*INCOMPLETE/)
  assert.match(await onChannel('POST /channel/unpause'), /^200 {"scope":"node","missing"/)
  assert.match(await send(first, 'GET /schedule?name=s&cluster=true'), /^503.*INCOMPLETE/)

  const { http } = second.addresses
  await second.close()
  await until('it has left', async () => (await find('b')).includes(`tsq forget ${http}`))
  await send(first, `POST /departed/forget?node=${http}`)
  assert.match(await find('b'), /^404/)
})
