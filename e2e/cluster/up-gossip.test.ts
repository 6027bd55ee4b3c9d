import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { scriptOf, TempFolder, until } from '@tsq/testing'

import { UpCluster } from './up-cluster.ts'

const TSQ = scriptOf('tsq')
const run = promisify(execFile)

void test('tsq up --gossip runs no nsqlookupd; its web UI and printed commands work with any nsqd', async (t) => {
  await using cluster = await UpCluster.start(() => ['--gossip', '--nsqd=3'])
  const names = (await cluster.daemons()).map(({ name }) => name)
  assert.deepEqual(names, ['nsqd-1', 'nsqd-2', 'nsqd-3', 'nsqadmin'])
  const page = await cluster.daemon('nsqadmin')
  await until('the page shows every nsqd', async () => {
    const response = await fetch(`http://${page.host}:${page.http}/api/nodes`)
    return ((await response.json()) as { readonly nodes: unknown[] }).nodes.length === 3
  })

  const last = await cluster.daemon('nsqd-3')
  const publish = (text: string): Promise<unknown> =>
    run(process.execPath, [
      TSQ,
      'pub',
      `--nsqd-tcp-address=${last.host}:${last.tcp}`,
      'greetings',
      text,
    ])
  await publish('hello')
  const [, line = ''] = /npx tsq (tail .*)/.exec(cluster.output) ?? []
  assert.match(line, /--lookupd-http-address=/)
  const tail = spawn(process.execPath, [TSQ, ...line.split(' ')], { stdio: 'pipe' })
  t.after(() => tail.kill())
  let output = ''
  tail.stdout.on('data', (bytes: Buffer) => (output += bytes.toString()))
  tail.stderr.on('data', (bytes: Buffer) => (output += bytes.toString()))
  await until('it has found the node with the topic', () => output.includes('subscribed'))
  await publish('world')
  await until('it shows the message', () => output.includes('world'))
})

void test('tsq up --gossip gives nodes with logins a key, and keeps its folder out of git', async () => {
  using folder = new TempFolder('up-gossip')
  writeFileSync(folder.at('nsqd.cfg'), 'auth_http_addresses = ["127.0.0.1:1"]')
  await using cluster = await UpCluster.start(() => [
    '--gossip',
    '--nsqadmin=false',
    `--config=${folder.at('nsqd.cfg')}`,
  ])
  assert.match(cluster.output, /nsqd-1/)
  assert.equal(
    Buffer.from(readFileSync(`${cluster.folder}/gossip.key`, 'utf8'), 'base64').length,
    32,
  )
  assert.match(readFileSync(`${cluster.folder}/.gitignore`, 'utf8'), /^\*$/m)
})
