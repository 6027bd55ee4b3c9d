// Puts a marker into every secret option of the daemons and tools, and searches everything that they show.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { after, suite, test } from 'node:test'

import { nkeys } from '@nats-io/transport-node'
import { type OptionsOf, type OptionTable, resolveOptions } from '@tsq/daemon'
import { Nsqadmin, nsqadminOptions } from '@tsq/nsqadmin'
import { Nsqd, nsqdOptions } from '@tsq/nsqd'
import { nsqlookupdOptions } from '@tsq/nsqlookupd'
import { Client, DaemonProcess, makeCertificates, scriptOf, TempFolder, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { makeOperation } from './credentials.ts'
import { startSingleServer } from './single-server.ts'

const TSQ = scriptOf('tsq')
const MARKER = 'MARKERs3cret'
const NOBODY = '127.0.0.1:1'
const folder = new TempFolder('secrets')
after(() => folder[Symbol.dispose]())

let made = 0
function file(content: string): string {
  const path = folder.at(`file-${++made}`)
  writeFileSync(path, content)
  return path
}

const { cert, key } = makeCertificates()
const { credentials } = makeOperation()
const seed = Buffer.from(nkeys.createUser().getSeed()).toString()
const gossipKey = MARKER.padEnd(32, 'A')
/** Keys and seeds have a format, so they are their own markers. */
const MARKERS = [
  MARKER,
  seed,
  /^SU\w+/m.exec(credentials)![0],
  credentials.split('\n')[1]!,
  readFileSync(key, 'utf8').split('\n')[2]!,
]

const TLS = [`--tls-cert=${cert}`, `--tls-key=${key}`]
const GOSSIP = ['--gossip-address=127.0.0.1:0', `--gossip-key-file=${file(gossipKey)}`]
const LISTENING = ['--tcp-address=127.0.0.1:0', '--https-address=127.0.0.1:0']
const NSQD = [
  ...TLS,
  ...GOSSIP,
  `--auth-http-address=http://user:${MARKER}@${NOBODY}/auth?token=${MARKER}`,
  `--replicate-monitor=http://user:${MARKER}@${NOBODY},http://${MARKER}@${NOBODY}`,
  `--lookupd-tls-cert=${cert}`,
  `--lookupd-tls-key=${key}`,
  '--lookupd-tls',
]
/** nsqd takes one of these at a time. `$NATS` is a server that refuses them all. */
const NATS_LOGINS = [
  [`--replicate-to=nats://user:${MARKER}@$NATS,nats://${MARKER}@$NATS`],
  [
    '--replicate-to=nats://$NATS',
    '--replicate-user=user',
    `--replicate-password-file=${file(MARKER)}`,
  ],
  ['--replicate-to=nats://$NATS', `--replicate-token-file=${file(MARKER)}`],
  ['--replicate-to=nats://$NATS', `--replicate-nkey-file=${file(seed)}`],
  [
    '--replicate-to=nats://$NATS',
    `--replicate-credentials=${file(credentials)}`,
    `--replicate-tls-cert=${cert}`,
    `--replicate-tls-key=${key}`,
  ],
]
const NSQADMIN = [
  `--nsqd-secret-file=${file(MARKER)}`,
  `--http-client-tls-cert=${cert}`,
  `--http-client-tls-key=${key}`,
  `--graphite-url=http://user:${MARKER}@${NOBODY}/?api_key=${MARKER}`,
  `--notification-http-endpoint=http://user:${MARKER}@${NOBODY}/?token=${MARKER}`,
]
const MISTAKES = [
  ['nsqd', `--replicate-to=nats://user:a/${MARKER},${MARKER},#${MARKER}@${NOBODY}`],
  ['nsqd', `--replicate-to=nats://user:%${MARKER}@${NOBODY}`],
  ['nsqd', `--replicate-to=nats://${NOBODY}`, `--replicate-token-file=${MARKER}`],
  ['nsqd', `--replicate-to=nats://${NOBODY}`, `--replicate-credentials=${file(MARKER)}`],
  [
    'nsqd',
    `--replicate-to=nats://${NOBODY}`,
    `--replicate-monitor=http://user:a/${MARKER}@${NOBODY}`,
  ],
  ['nsqd', `--config=${file(`replicate_to = [{ url = "nats://user:${MARKER}@a" }]`)}`],
  ['nsqd', `--config=${file(`replicate_to = "nats://user:${MARKER}@a`)}`],
  ['nsqd', `--auth-http-address=ftp://user:a/${MARKER}@${NOBODY}`],
  ['nsqd', `--gossip-key-file=${file(MARKER)}`, '--gossip-address=127.0.0.1:0'],
  ['nsqd', `--tls-cert=${cert}`, `--tls-key=${file(MARKER)}`],
  ['nsqd', `--tls-cert=${cert}`, `--tls-key=${readFileSync(key, 'utf8')}`],
  ['nsqadmin', `--nsqd-http-address=${NOBODY}`, `--user=ann:admin:${MARKER}`],
  [
    'nsqadmin',
    `--nsqd-http-address=${NOBODY}`,
    `--notification-http-endpoint=ftp://user:${MARKER}@a`,
  ],
  ['nsqadmin', `--nsqd-http-address=${NOBODY}`, `--graphite-url=ftp://user:${MARKER}@a`],
]
/** These fail for a mistake, or because nothing listens. */
const OTHER_COMMANDS = [
  [
    'feeds',
    `--api-secret-file=${file(`app:${MARKER.repeat(3)}`)}`,
    `--postgres-url=postgres://user:${MARKER}@${NOBODY}/db`,
    `--nsqd-tcp-address=${NOBODY}`,
    '--http-address=127.0.0.1:0',
  ],
  [
    'to-http',
    '--topic=t',
    `--nsqd-tcp-address=${NOBODY}`,
    `--consumer-opt=auth_secret,${MARKER}`,
    `--header=Authorization: ${MARKER}`,
    `--post=http://user:${MARKER}@${NOBODY}`,
  ],
  ['to-http', `--header=Authorization ${MARKER}`],
  ['tail', `--consumer-opt=auth_secrt,${MARKER}`, 't'],
  ['topic', 'list', `--nsqd-http-address=http://user:${MARKER}@${NOBODY}`],
]

function assertClean(what: string, text: string): void {
  for (const marker of MARKERS) {
    const line = text.split('\n').find((one) => one.includes(marker))
    assert.equal(line, undefined, `${what} shows a secret`)
  }
}

function commandOf([program = '', ...flags]: readonly string[]): string[] {
  const dataPath = folder.at(`data-${++made}`)
  mkdirSync(dataPath)
  const own =
    { nsqd: [...LISTENING, `--data-path=${dataPath}`], nsqlookupd: LISTENING }[program] ?? []
  const replicates = flags.some((flag) => flag.startsWith('--replicate-to='))
  return [
    process.execPath,
    TSQ,
    program,
    '--http-address=127.0.0.1:0',
    '--log-level=debug',
    ...own,
    ...(replicates ? ['--replicate-assume-synced'] : []),
    ...flags,
  ]
}

/** The message that the daemon would exit with. */
async function fatalErrorOf(words: readonly string[]): Promise<string> {
  const [, , program = '', ...argv] = commandOf(words)
  const startWith = async <T extends OptionTable>(
    table: T,
    start: (values: OptionsOf<T>) => Promise<AsyncDisposable>,
  ): Promise<void> => {
    const resolved = resolveOptions(table, { program, argv })
    if (resolved.kind === 'error') throw new Error(resolved.message)
    if (resolved.kind === 'options') await (await start(resolved.values))[Symbol.asyncDispose]()
  }
  const started =
    program === 'nsqd'
      ? startWith(nsqdOptions, (values) => Nsqd.start(values))
      : startWith(nsqadminOptions, (values) => Nsqadmin.start(values))
  return started.then(
    () => assert.fail(`${words.join(' ')} is accepted`),
    (error: Error) => error.message,
  )
}

async function search(
  daemon: DaemonProcess,
  table: OptionTable,
  paths: readonly string[],
): Promise<void> {
  const keys = Object.values(table).map((option) => `/config/${option.key}`)
  for (const path of [...keys, ...paths, '/ping', '/ready', '/metrics'])
    assertClean(path, await daemon.get(path))
  const commandLine = `/proc/${daemon.pid}/cmdline`
  if (existsSync(commandLine)) assertClean('ps', readFileSync(commandLine, 'utf8'))
}

suite('secrets', { concurrency: true }, () => {
  test('this file covers every option that looks secret', () => {
    const used = [NSQD, NSQADMIN, NATS_LOGINS, MISTAKES].flat(2).map((flag) => flag.split('=')[0])
    const flags = [nsqdOptions, nsqlookupdOptions, nsqadminOptions].flatMap((table) =>
      Object.values(table).map(({ flag }) => `--${flag}`),
    )
    const secret = flags.filter((flag) =>
      /secret|token|password|credentials|key(?!log)|url$|endpoint$/.test(flag),
    )
    assert.ok(secret.length > 10)
    assert.deepEqual(
      secret.filter((flag) => !used.includes(flag)),
      [],
    )
  })

  test('no error about an option shows one', async () => {
    for (const mistake of MISTAKES) assertClean(mistake.join(' '), await fatalErrorOf(mistake))
    for (const args of OTHER_COMMANDS) {
      const [code, output] = await new Promise<[unknown, string]>((resolve) => {
        execFile(process.execPath, [TSQ, ...args], { timeout: 60_000 }, (error, out, err) =>
          resolve([error?.code, out + err]),
        )
      })
      assert.ok(code === 1 || code === 2, output)
      assertClean(args.join(' '), output)
    }
  })

  test('no log, response or page of a running daemon shows one', async (t) => {
    const program = await prepareOrSkip(t, buildNatsServer)
    if (program === undefined) return
    await using nats = await startSingleServer(
      program,
      'jetstream { store_dir: $STORE }\nauthorization { token: other }',
    )
    const start = (words: readonly string[], awaited?: ['HTTP']): DaemonProcess => {
      const daemon = new DaemonProcess(
        commandOf(words.map((word) => word.replaceAll('$NATS', nats.address))),
        awaited,
      )
      t.after(() => daemon.end('SIGKILL'))
      return daemon
    }
    const more = ['--debug-endpoints', '--quorum-timeout=10s', `nats://user:${MARKER}@stray`]
    const nodes = NATS_LOGINS.map((login) => start(['nsqd', ...NSQD, ...login, ...more]))
    const lookupd = start(['nsqlookupd', ...TLS, ...GOSSIP])
    await Promise.all([...nodes, lookupd].map((daemon) => daemon.listening()))
    // On a busy machine, the first attempts time out.
    await until('nsqd shows the failure', async () =>
      (await nodes[0]!.get('/stats')).includes('Authorization Violation'),
    )
    const admin = start(
      ['nsqadmin', ...NSQADMIN, ...nodes.map((node) => `--nsqd-http-address=${node.httpAddress}`)],
      ['HTTP'],
    )
    await admin.listening()

    for (const node of nodes) {
      assertClean('its start', node.output)
      using client = await Client.open(node.tcpAddress)
      assertClean('AUTH', await client.request('AUTH', MARKER))
      assertClean('/pub', (await node.post('/pub?topic=orders', 'x')).text)
      await search(node, nsqdOptions, [
        '/stats',
        '/stats?format=json',
        '/info',
        '/nodes',
        '/debug/pprof/cmdline',
      ])
    }
    await search(lookupd, nsqlookupdOptions, ['/info', '/debug', '/nodes'])
    await until('nsqadmin shows the failure', async () =>
      (await admin.get('/api/summary/nodes')).includes('Authorization'),
    )
    assertClean('an action', (await admin.post('/api/topics', '{"topic":"t#ephemeral"}')).text)
    const pages = [
      '/',
      '/nodes',
      '/api/nodes',
      '/api/overview',
      '/api/summary/nodes',
      '/api/session',
      '/api/audit',
    ]
    await search(admin, nsqadminOptions, [...pages, '/api/graphite?metric=rate&target=x'])
    for (const daemon of [...nodes, lookupd, admin]) assertClean('the log', daemon.output)
  })
})
