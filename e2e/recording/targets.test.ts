// `tsq replay` against targets that need TLS or AUTH, and against the nsqd that was recorded.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { DaemonProcess, makeCertificates, scriptOf, TempFolder } from '@tsq/testing'

const TSQ = scriptOf('tsq')
const USERS = 100

async function startNsqd(folder: TempFolder, ...flags: readonly string[]): Promise<DaemonProcess> {
  const addresses = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  const nsqd = new DaemonProcess([
    process.execPath,
    TSQ,
    'nsqd',
    ...addresses,
    `--data-path=${folder.path}`,
    ...flags,
  ])
  await nsqd.listening()
  return nsqd
}

/** Writes two publishes for each user, as lines of JSON. */
function writeLines(folder: TempFolder, fields: object = {}): string {
  const lines = Array.from({ length: 2 * USERS }, (_, n) => {
    const messages = [{ body: `{"user":${n % USERS}}` }]
    return JSON.stringify({ t: '1000', topic: 'orders', cmd: 'PUB', messages, ...fields })
  })
  writeFileSync(folder.at('lines'), lines.join('\n'))
  return folder.at('lines')
}

function replay(
  nsqd: DaemonProcess,
  ...words: readonly string[]
): Promise<{ isOk: boolean; output: string }> {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [TSQ, 'replay', `--to=${nsqd.tcpAddress}`, ...words],
      (error, stdout, stderr) => resolve({ isOk: error === null, output: stdout + stderr }),
    )
  })
}

async function countsOf(nsqd: DaemonProcess): Promise<Record<string, number>> {
  const { topics } = JSON.parse(await nsqd.get('/stats?format=json')) as {
    topics: { topic_name: string; message_count: number }[]
  }
  return Object.fromEntries(topics.map((topic) => [topic.topic_name, topic.message_count]))
}

test('a target that needs TLS and AUTH names the options, and accepts them', async () => {
  using folder = new TempFolder('targets')
  const grant = { topic: '.*', channels: ['.*'], permissions: ['publish'] }
  await using auth = createServer((request, response) => {
    response.statusCode = request.url!.includes('secret=sesame') ? 200 : 403
    response.end(JSON.stringify({ ttl: 60, identity: 'replay', authorizations: [grant] }))
  }).listen(0, '127.0.0.1')
  await once(auth, 'listening')
  const { cert, key, ca } = makeCertificates()
  await using nsqd = await startNsqd(
    folder,
    `--tls-cert=${cert}`,
    `--tls-key=${key}`,
    '--tls-required=tcp-https',
    '--https-address=127.0.0.1:0',
    `--auth-http-address=127.0.0.1:${(auth.address() as AddressInfo).port}`,
  )
  const file = writeLines(folder)
  const secret = '--producer-opt=auth_secret,sesame'
  const tls = ['--producer-opt=tls_v1', `--producer-opt=tls_root_ca_file,${ca}`]
  assert.match((await replay(nsqd, file, secret)).output, /TLS required.*add --producer-opt=tls_v1/)
  assert.match((await replay(nsqd, file, ...tls)).output, /--producer-opt=auth_secret,SECRET/)
  const { isOk, output } = await replay(nsqd, file, secret, ...tls)
  assert.ok(isOk, output)
  assert.deepEqual(await countsOf(nsqd), { orders: 2 * USERS })
})

test('the recorded nsqd is recognised by its HTTP port; middleware and sampling apply', async () => {
  using folder = new TempFolder('targets')
  await using nsqd = await startNsqd(folder)
  const file = writeLines(folder, { nsqd: nsqd.httpAddress, http: true })
  const refused = await replay(nsqd, file)
  assert.ok(!refused.isOk)
  assert.match(refused.output, /was recorded from .*add --same-cluster/)
  assert.deepEqual(await countsOf(nsqd), {})

  const flags = ['--middleware=sed s/orders/copies/', '--sample=50%', '--sample-key=body.json.user']
  const { isOk, output } = await replay(nsqd, file, '--same-cluster', ...flags)
  assert.ok(isOk, output)
  const { copies = 0, ...others } = await countsOf(nsqd)
  assert.ok(copies % 2 === 0 && copies > 70 && copies < 130, `${copies}`)
  assert.deepEqual(others, {})
})
