import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Client, NsqdProcess, scriptOf, startDaemon, TempFolder, until } from '@tsq/testing'

const TSQ = scriptOf('tsq')
const PASSWORD = 'correct hörse:1'

function tsq(args: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, [TSQ, ...args], (_error, out, err) => resolve(out + err)).stdin!.end(
      input,
    )
  })
}

const hash = (await tsq(['hash-password'], `${PASSWORD}\n`)).trim()
const user = (name: string, rest: string) =>
  `[[users]]\nname = "${name}"\npassword_hash = "${hash}"\n${rest}\n`
const reader = (name: string) =>
  user(
    name,
    'authorizations = [{ topic = "orders", channels = ["a"], permissions = ["subscribe"] }]',
  )
const OTHERS =
  user('shop', '[[users.authorizations]]\ntopic = "orders"\npermissions = ["publish"]') +
  user('ops', 'operate = true') +
  user('metrics', '')

test('users of the configuration file, over TCP, HTTP and the commands, through a reload', async () => {
  using folder = new TempFolder('users')
  const config = folder.at('nsqd.toml')
  writeFileSync(config, `http_auth = true\n${OTHERS}${reader('stays')}${reader('goes')}`)
  await using nsqd = await NsqdProcess.start({ flags: [`--config=${config}`, '--debug-endpoints'] })
  const http = async (name: string, line: string) => {
    const [method = '', target = ''] = line.split(' ')
    const authorization = `Basic ${Buffer.from(`${name}:${PASSWORD}`).toString('base64')}`
    const body = method === 'GET' ? {} : { body: 'info' }
    const response = await fetch(`http://${nsqd.httpAddress}${target}`, {
      method,
      headers: { authorization },
      ...body,
    })
    return `${response.status} ${await response.text()}`
  }
  for (const [name, line, status] of [
    ['shop', 'POST /pub?topic=orders', 200],
    ['ops', 'POST /pub?topic=orders', 403],
    ['nobody', 'POST /pub?topic=orders', 401],
    ['shop', 'POST /pub?topic=other', 403],
    ['shop', 'POST /drain', 403],
    ['shop', 'PUT /config/log_level', 403],
    ['metrics', 'GET /debug/pprof/heap', 403],
    ['metrics', 'GET /metrics', 200],
    ['ops', 'PUT /config/log_level', 200],
  ] as const) {
    assert.equal(Number.parseInt(await http(name, line)), status, `${name} ${line}`)
  }
  assert.equal(
    await http('metrics', 'GET /config/users'),
    '200 ["shop","ops","metrics","stays","goes"]',
  )

  const secretFile = `--nsqd-secret-file=${folder.at('secret')}`
  writeFileSync(folder.at('secret'), `shop:${PASSWORD}\n`)
  const pub = ['pub', `--nsqd-tcp-address=${nsqd.tcpAddress}`, 'orders', 'two']
  assert.match(await tsq(pub), /use --nsqd-secret-file/)
  assert.equal(await tsq([...pub, secretFile]), '')
  const address = `--nsqd-http-address=${nsqd.httpAddress}`
  assert.match(await tsq(['topic', 'list', address, secretFile]), /orders +2 /)
  await using nsqadmin = await startDaemon('nsqadmin', { flags: [address, secretFile] })
  assert.match(await nsqadmin.get('/api/topics'), /"orders"/)

  const logIn = async (name: string) => {
    const client = await Client.open(nsqd.tcpAddress)
    assert.match(
      await client.request('IDENTIFY', '{"feature_negotiation":true}'),
      /"auth_required":true/,
    )
    assert.match(
      await client.request('AUTH', Buffer.from(`${name}:${PASSWORD}`)),
      new RegExp(`"identity":"${name}"`),
    )
    return client
  }
  const [stays, goes, shop] = await Promise.all([logIn('stays'), logIn('goes'), logIn('shop')])
  await stays.subscribe('orders', 'a', 10)
  await goes.subscribe('orders', 'a', 0)
  await stays.take(2)
  writeFileSync(config, `http_auth = true\n${OTHERS}${reader('stays')}`)
  await goes.ended()
  await until('HTTP refuses the user', async () =>
    (await http('goes', 'GET /stats')).startsWith('401'),
  )
  assert.equal(await shop.publish('orders', 'three'), 'OK')
  await stays.take(1)
  assert.match(await shop.publish('other', 'x'), /^E_UNAUTHORIZED/)
  for (const client of [stays, shop]) client.close()
  assert.ok(!nsqd.output.includes('hörse') && !nsqd.output.includes(hash))
})
