// The plan of `tsq cluster`, its users and its connection files. Keys and certificates are left out, and the check makes its own.

import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { gzipSync } from 'node:zlib'

import { TempFolder, until } from '@tsq/testing'

import { startNsqd, THIS_CHECKOUT, tsq } from '../scenario.ts'

const HOSTS = ['192.0.2.1', '192.0.2.2', '192.0.2.3']
const USERS = ['admin', 'app', 'prometheus']
const SOURCES = ['cluster.json', 'users.toml', 'nsqd.extra.cfg']
const CONNECTIONS = ['admin/connection.toml', 'app/connection.toml']
const EXTRA = 'max_msg_size = 65536\n'
const RELAY_FILE = 'outbox-relay.cfg'
const RELAY = 'postgres_url = "postgres://relay@db.example/shop"\n'

/** Keeps the secrets that it finds, so they are fixed ones. */
function init(checkout: string, into: TempFolder, args: readonly string[]): void {
  for (const user of USERS) {
    mkdirSync(into.at(user))
    writeFileSync(into.at(`${user}/secret`), `${user}:only-for-this-test`)
  }
  writeFileSync(into.at('empty.tgz'), gzipSync(''))
  tsq(checkout, [
    'cluster',
    'init',
    `--dir=${into.path}`,
    `--package=${into.at('empty.tgz')}`,
    ...args,
  ])
}

/** @param hasRelay whether the release's machines can run an outbox relay. */
export function writeMachines(release: string, folder: string, hasRelay: boolean): void {
  using cluster = new TempFolder('fixture')
  writeFileSync(cluster.at('nsqd.extra.cfg'), EXTRA)
  if (hasRelay) writeFileSync(cluster.at(RELAY_FILE), RELAY)
  init(release, cluster, ['--disk=100GB', '--alias=queue.example', ...HOSTS])
  const files = [...SOURCES, ...CONNECTIONS, ...(hasRelay ? [RELAY_FILE] : [])]
  for (const file of files) cpSync(cluster.at(file), path.join(folder, file))
}

export async function checkMachines(folder: string): Promise<void> {
  using cluster = new TempFolder('compatibility')
  const read = (file: string): string => readFileSync(cluster.at(file), 'utf8')
  // Another cluster provides the keys.
  init(THIS_CHECKOUT, cluster, ['--disk=20GB', 'a.example', 'b.example', 'c.example'])
  for (const file of SOURCES) cpSync(path.join(folder, file), cluster.at(file))
  const hasRelay = existsSync(path.join(folder, RELAY_FILE))
  if (hasRelay) cpSync(path.join(folder, RELAY_FILE), cluster.at(RELAY_FILE))
  tsq(THIS_CHECKOUT, ['cluster', 'add', `--dir=${cluster.path}`, '192.0.2.4'])
  for (const [i, host] of HOSTS.entries()) {
    assert.ok(read(`machines/${host}/nsqd.cfg`).includes(`\nid = ${i + 1}\n`))
    assert.ok(read(`machines/${host}/nats.conf`).includes(`server_name: nats-${i + 1}\n`))
  }
  assert.ok(read('machines/192.0.2.4/nsqd.cfg').includes(EXTRA))
  if (hasRelay) assert.ok(read('machines/192.0.2.4/outbox/relay.cfg').includes(RELAY))
  assert.match(read('machines/192.0.2.4/machine.env'), /^disk_kib=104857600$/m)
  assert.match(read('app/connection.toml'), /queue\.example:4150/)

  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [
    '--https-address=127.0.0.1:0',
    '--tls-required=true',
    `--tls-cert=${cluster.at('machines/192.0.2.1/host.pem')}`,
    `--tls-key=${cluster.at('machines/192.0.2.1/host.key')}`,
    `--auth-users-file=${cluster.at('users.toml')}`,
  ])
  await until('nsqd serves HTTPS', () => nsqd.httpsAddress !== '')
  for (const file of CONNECTIONS) {
    const local = readFileSync(path.join(folder, file), 'utf8').replaceAll(
      /[\w.]+:(\d+)/g,
      (_, port: string) => (port === '4150' ? nsqd.tcpAddress : nsqd.httpsAddress),
    )
    writeFileSync(cluster.at(file), local)
    tsq(THIS_CHECKOUT, ['pub', `--connection-file=${cluster.at(file)}`, 'orders', `from ${file}`])
    assert.ok(
      readFileSync(path.join(folder, 'topics/orders/0000000000000001.log')).includes(
        `from ${file}`,
      ),
    )
  }
}
