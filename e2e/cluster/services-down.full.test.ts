// Every daemon starts and stops cleanly while all the services that it uses are down.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import path from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  DaemonProcess,
  findFreePort,
  gossipKeyFile,
  scriptOf,
  TempFolder,
  until,
} from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import { Link } from '../feeds/failover/link.ts'

const TSQ = scriptOf('tsq')
const ANY = '127.0.0.1:0'
const SILENT_NAME = 'silent.test'

/** Makes lookups of `SILENT_NAME` hang, without a name server. */
const SILENT_DNS = `data:text/javascript,${encodeURIComponent(`
  import dns from 'node:dns'
  import { syncBuiltinESMExports } from 'node:module'
  for (const api of [dns, dns.promises]) {
    const { lookup } = api
    api.lookup = (host, ...rest) => host === '${SILENT_NAME}' ? new Promise(() => setInterval(() => {}, 1e6)) : lookup(host, ...rest)
  }
  syncBuiltinESMExports()`)}`

async function silentServer(t: TestContext): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Each returns the address of a service that is down in that way. */
const OUTAGES: Record<string, (t: TestContext) => Promise<string>> = {
  'refuse connections': async () => `127.0.0.1:${await findFreePort()}`,
  'do not respond': silentServer,
  'have names that DNS does not answer': async () => `${SILENT_NAME}:1`,
}

function gossip(down: string): string[] {
  return [
    `--gossip-address=${ANY}`,
    `--gossip-join=${down}`,
    `--gossip-key-file=${gossipKeyFile()}`,
    '--broadcast-address=127.0.0.1',
  ]
}

function nsqd(down: string, dataPath: string, quorumTimeout = '10s'): string[] {
  return [
    'nsqd',
    `--data-path=${dataPath}`,
    `--tcp-address=${ANY}`,
    `--lookupd-tcp-address=${down}`,
    `--auth-http-address=${down}`,
    `--statsd-address=${down}`,
    '--statsd-interval=1s',
    `--replicate-to=nats://${down}`,
    '--replicate-assume-synced',
    `--quorum-timeout=${quorumTimeout}`,
    ...gossip(down),
  ]
}

const DAEMONS: Record<string, (down: string, dataPath: string) => string[]> = {
  nsqd,
  nsqlookupd: (down) => ['nsqlookupd', `--tcp-address=${ANY}`, ...gossip(down)],
  nsqadmin: (down) => ['nsqadmin', `--lookupd-http-address=${down}`],
  feeds: (down, dataPath) => ['feeds', `--data-path=${dataPath}`, `--nsqd-tcp-address=${down}`],
}

function start(args: readonly string[]): DaemonProcess {
  const command = [process.execPath, '--import', SILENT_DNS, TSQ, ...args, `--http-address=${ANY}`]
  return new DaemonProcess(command, ['HTTP'])
}

async function stopsCleanly(daemon: DaemonProcess): Promise<void> {
  assert.deepEqual(await daemon.end('SIGTERM'), { code: 0, signal: null }, daemon.output)
  assert.doesNotMatch(daemon.output, /FATAL|internal error|\n\s+at /)
}

for (const [name, argsOf] of Object.entries(DAEMONS)) {
  // These mostly wait for timeouts.
  describe(name, { concurrency: true }, () => {
    for (const [outage, addressOf] of Object.entries(OUTAGES)) {
      test(`starts and stops while other services ${outage}`, async (t) => {
        using folder = new TempFolder('services-down')
        await using daemon = start(argsOf(await addressOf(t), folder.path))
        await daemon.listening()
        if (name === 'nsqd') {
          // Leaves a request to the auth server and a push to statsd in progress.
          const client = connect(daemon.tcpPort, '127.0.0.1').on('error', () => undefined)
          client.resume().write('  V2AUTH\n\0\0\0\x01x')
          await sleep(1_200)
        }
        await stopsCleanly(daemon)
      })
    }
  })
}

test('SIGTERM ends the wait for NATS at startup', async (t) => {
  using folder = new TempFolder('services-down')
  await using daemon = start(nsqd(await silentServer(t), folder.path, '10m'))
  await until('nsqd waits', () => daemon.output.includes('REPLICATION'), { timeoutMs: 60_000 })
  await stopsCleanly(daemon)
})

/** @param cut makes the store unreachable, if it can be. */
async function stopFeedsInOutage(
  folder: TempFolder,
  store: string,
  cut?: () => void,
): Promise<void> {
  await using broker = start(['nsqd', `--data-path=${folder.path}`, `--tcp-address=${ANY}`])
  await broker.listening()
  await using feeds = start(['feeds', store, `--nsqd-tcp-address=${broker.tcpAddress}`])
  await feeds.listening()
  const activity = JSON.stringify({ actor: 'a', verb: 'post', object: 'o' })
  const write = () => feeds.post('/api/v1.0/feed/user/a/', activity)
  await until('a write succeeds', async () => (await write()).status === 201, { timeoutMs: 60_000 })
  cut?.()
  const waiting = [write().catch(() => undefined)]
  await sleep(200)
  broker.signal('SIGSTOP')
  waiting.push(write().catch(() => undefined))
  await sleep(200)
  await stopsCleanly(feeds)
  await Promise.all(waiting)
}

test('the feeds service stops while writes wait for a stalled nsqd', async () => {
  using folder = new TempFolder('services-down')
  await stopFeedsInOutage(folder, `--data-path=${folder.path}`)
})

test('and while PostgreSQL is unreachable too', { skip: postgresMissing() }, async () => {
  using folder = new TempFolder('services-down')
  await using postgres = await TestPostgres.start()
  const socket = path.join(new URL(postgres.url).searchParams.get('host')!, '.s.PGSQL.5432')
  using link = await Link.to({ path: socket })
  const store = `--postgres-url=postgres://tsq@${link.address}/postgres`
  await stopFeedsInOutage(folder, store, () => link.cut())
})
