// An nsqd without replication loads neither the NATS client nor the code that runs a cluster.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { Client, DaemonProcess, TempFolder } from '@tsq/testing'

const packages = path.resolve(import.meta.dirname, '../../../packages')
const NSQD = path.join(packages, 'tsq/bin/nsqd.js')
/** The flags, errors, constants and plain functions that the main entry point of `@tsq/cluster` exports. */
const ALWAYS_LOADED = [
  'index',
  'backup/envelope',
  'detection/times',
  'partitions/(calls/coverage|catalog/entry|catalog/protection|catalog/seek|direct/greeting|errors|leases/response|missing-partitions)',
  'replication/(connecting|options|stats|stream/replica-streams)',
]

/** An nsqd in which modules with a matching URL cannot be resolved, as if they were not installed. */
function startWithout(missing: RegExp, dataPath: string, ...flags: string[]): DaemonProcess {
  const resolve = `(name, context, next) => {
    const found = next(name, context)
    if (!${missing}.test(found.url)) return found
    throw Object.assign(new Error('cannot find ' + name), { code: 'ERR_MODULE_NOT_FOUND' })
  }`
  const register = asModule(
    `import { registerHooks } from 'node:module'; registerHooks({ resolve: ${resolve} })`,
  )
  const listen = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  const command = [process.execPath, '--import', register, NSQD, `--data-path=${dataPath}`]
  return new DaemonProcess([...command, ...listen, ...flags])
}

function asModule(source: string): string {
  return `data:text/javascript,${encodeURIComponent(source)}`
}

test('without --replicate-to an nsqd runs without the NATS client and the cluster layer', async () => {
  using folder = new TempFolder('without-nats')
  const missing = new RegExp(`/@nats-io/|/cluster/dist/src/(?!(${ALWAYS_LOADED.join('|')}).js)`)
  await using nsqd = startWithout(missing, folder.path)
  await nsqd.listening()
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.publish('orders', 'order 1'), 'OK')
  await client.subscribe('orders', 'billing', 1)
  const [message] = await client.take(1)
  assert.equal(message!.text, 'order 1')
})

test('with --replicate-to it names the package to install', async () => {
  using folder = new TempFolder('without-nats')
  await using nsqd = startWithout(
    /@nats-io\//,
    folder.path,
    '--replicate-to=nats://127.0.0.1:1',
    '--replicate-assume-synced',
  )
  assert.equal((await nsqd.ended).code, 1)
  const manifest = readFileSync(path.join(packages, 'cluster/package.json'), 'utf8')
  const { dependencies } = JSON.parse(manifest) as { dependencies: Record<string, string> }
  const version = dependencies['@nats-io/transport-node']
  const sentence = `npm install @nats-io/transport-node@${version}`
  assert.ok(nsqd.output.includes(sentence), nsqd.output)
})
