// interop/deploy/containers/machines installs and runs what these verbs write.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { resolveOptions } from '@tsq/daemon'
import { commandMissing, gossipKeyFile, type Outcome, TempFolder } from '@tsq/testing'

import { relayOptions, relayRules } from '../../src/outbox/options.ts'
import { startNsqd, tsq, tsqWith } from '../support/tsq.ts'

const folder = new TempFolder('machines')
const at = (name: string): string => folder.at(`cluster/${name}`)
const read = (name: string): string => readFileSync(at(name), 'utf8')
const cluster = (...args: string[]): Promise<Outcome> => tsq('cluster', ...args, `--dir=${at('')}`)
const init = (...args: string[]): Promise<Outcome> =>
  cluster('init', `--package=${folder.at('tsq.tgz')}`, ...args)

function files(pattern: RegExp): string[][] {
  return readdirSync(at(''), { recursive: true, encoding: 'utf8' })
    .filter((name) => pattern.test(name) && statSync(at(name)).isFile())
    .toSorted()
    .map((name) => [name, read(name)])
}

before(async () => {
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  const { code, err } = await init('--disk=50GB', '10.0.0.1', 'B.example', '[fd00:0::3]')
  assert.deepEqual([code, err], [0, ''])
})
after(() => folder[Symbol.dispose]())

test("every file is private, and no machine gets the authority's key", () => {
  for (const [name = '', text] of files(/./)) {
    assert.equal(statSync(at(name)).mode & 0o077, 0, name)
    assert.equal(text === read('ca.key'), name === 'ca.key')
  }
  assert.ok(new X509Certificate(read('machines/b.example/host.pem')).checkHost('b.example'))
  assert.ok(new X509Certificate(read('machines/fd00::3/host.pem')).checkIP('fd00::3'))
})

test('the load balancer probes every machine, for producers and for consumers', () => {
  const [defaults, ...listeners] = read('haproxy.cfg').split(/^listen /m)
  assert.match(defaults!, /on-marked-down shutdown-sessions/)
  assert.deepEqual(
    listeners.map((text) => text.match(/(?<=bind :|connect port )\d+/g)!.join(' to ')),
    ['4150 to 4150', '4152 to 4152', '4250 to 4150', '4252 to 4152'],
  )
  const hosts = ['10.0.0.1:4150', 'b.example:4150', '[fd00::3]:4150', 'b.example:4150']
  const https = hosts.map((host) => host.replace('4150', '4152'))
  assert.deepEqual(
    listeners.map((text) =>
      text.match(/(?<=^ {2}(?:http-check send meth GET uri|server \S+) )\S+/gm),
    ),
    [
      ['/ready', ...hosts],
      ['/ready', ...https],
      ['/delivering', ...hosts],
      ['/delivering', ...https],
    ],
  )
})

test('the load balancer follows names in DNS, without depending on it', () => {
  const text = read('haproxy.cfg')
  assert.match(text, /^resolvers dns\n {2}parse-resolv-conf$/m)
  const backup = '  server nsqd-2-dns b.example:4150 backup resolvers dns init-addr none'
  assert.deepEqual(text.match(/^ .*:4150 .* resolvers .*/gm), [backup, backup])
})

test('init gives every machine the options of nsqd.extra.cfg', async () => {
  const extra = read('nsqd.extra.cfg')
  writeFileSync(at('nsqd.extra.cfg'), extra.replace('# auto_create', 'auto_create'))
  await init()
  assert.match(read('machines/b.example/nsqd.cfg'), /^auto_create_topics = false$/m)
})

test('install applies edits first, and refuses the folder of another release', async (t) => {
  writeFileSync(folder.at('ssh'), '#!/bin/sh\nexit 255', { mode: 0o755 })
  const { PATH } = process.env
  process.env['PATH'] = `${folder.path}:${PATH}`
  const saved = ['cluster.json', 'nsqd.extra.cfg', 'users.toml'].map((name) => [name, read(name)])
  t.after(async () => {
    process.env['PATH'] = PATH
    for (const [name, text] of saved) writeFileSync(at(name!), text!)
    await init()
  })

  writeFileSync(at('nsqd.extra.cfg'), 'msg_timeout = "2m"\n')
  writeFileSync(at('users.toml'), read('users.toml').replace('name = "app"', 'name = "shop"'))
  assert.match((await cluster('install')).err, /nothing was changed.*SSH/)
  assert.match(read('machines/b.example/nsqd.cfg'), /^msg_timeout = "2m"$/m)
  assert.match(read('machines/b.example/users.toml'), /^name = "shop"$/m)

  writeFileSync(at('nsqd.extra.cfg'), 'msg_timeot = "2m"\n')
  assert.match((await cluster('install')).err, /msg_timeot/)

  const plan = { ...JSON.parse(read('cluster.json')), version: '0.7.0' }
  writeFileSync(at('cluster.json'), JSON.stringify(plan))
  assert.match(
    (await cluster('install')).err,
    /Use the tsq of 0\.7\.0, or first run "tsq cluster init"/,
  )
})

test('invalid hosts and sizes are refused', async () => {
  for (const line of [
    'a b',
    'a b A',
    'a b c:4150',
    'a b ../c',
    'a b 10.0.0.256',
    'a b 0.0.0.0',
    'localhost b c',
    'a b 127.0.1.1',
    'a b ::1',
    'a b c --alias=mq:4150',
    'a b c --disk=100',
    'a b c --disk=0',
  ]) {
    const { code } = await tsq(
      'cluster',
      'init',
      `--dir=${folder.at('no')}`,
      '--disk=50GB',
      ...line.split(' '),
    )
    assert.equal(code, 2, line)
  }
  assert.match((await init('x', 'y', 'z')).err, /has a cluster of 10.0.0.1, b.example, fd00::3/)
})

test('a repeated init changes nothing, and a renewal only the certificates', async () => {
  const earlier = files(/./)
  assert.equal((await init()).code, 0)
  assert.deepEqual(files(/./), earlier)
  assert.equal((await cluster('renew')).code, 0)
  for (const [name = '', text] of earlier)
    assert.equal(read(name) !== text, /(host|nats)\.pem/.test(name), name)
})

test('a lost key is not replaced, and invalid edits reach no machine', async () => {
  const earlier = files(/^machines/)
  for (const [name, text, error] of [
    ['gossip.key', undefined, /lacks gossip.key/],
    ['users.toml', '[[users]]\nname = "x"', /password_hash/],
    ['nsqd.extra.cfg', 'tls-required = false', /remove tls-required/],
    ['nsqd.extra.cfg', 'msg_timeot = "5s"', /did you mean msg_timeout/],
    ['nsqd.extra.cfg', '[[topics]]\nmatch = "t"\nmax_attemps = 5', /did you mean max_attempts/],
    ['nsqd.extra.cfg', 'replicate_user = "u"', /must be given together/],
    ['nsqd.extra.cfg', '[[schedules]]\nname = "s"\ntopic = "t"\nevery = "1d"', /body is missing/],
    [
      'nsqd.extra.cfg',
      '[[schedules]]\nname = "s"\ntopic = "t"\nevery = "1d"\nbody = "x"\nnode = "*"',
      /remove node/,
    ],
  ] as const) {
    const original = read(name)
    if (text === undefined) rmSync(at(name))
    else writeFileSync(at(name), text)
    assert.match((await init()).err, error)
    writeFileSync(at(name), original)
  }
  assert.deepEqual(files(/^machines/), earlier)
})

test('options that are valid only with the generated ones are accepted, and doubtful ones named', async () => {
  const original = read('nsqd.extra.cfg')
  const schedule = 'name = "s"\ntopic = "t"\ncron = "0 9 * * *"\nzone = "Etc/GMT+2"\nbody = "x"'
  writeFileSync(at('nsqd.extra.cfg'), `replicate_max_bytes = "4GB"\n[[schedules]]\n${schedule}`)
  const { code, err } = await init()
  writeFileSync(at('nsqd.extra.cfg'), original)
  assert.equal(code, 0, err)
  assert.equal(err.match(/schedule s: zone Etc.GMT.2 is 2 h behind/g)?.length, 1)
  assert.equal(err.match(/lower replicate_max_bytes/g)?.length, 1)
  assert.equal((await init()).err, '')
})

test('a cluster that has never been open cannot be reopened', async () => {
  assert.match((await init('--reopen')).err, /only undoes an earlier --require-logins/)
  assert.match(read('machines/10.0.0.1/nsqd.cfg'), /^tls_required = true$/m)
})

test('an added machine changes no other, and a replacement inherits the name of its NATS server', async () => {
  const earlier = files(/example\/.*\.(cfg|conf)$/)
  await cluster('add', 'd')
  assert.deepEqual(files(/example\/.*\.(cfg|conf)$/), earlier)
  assert.deepEqual(files(/\/d\/nats/), [])
  const pins = (host: string): string[] =>
    read(`machines/${host}/nats.conf`).match(/\b[\da-f]{64}\b/g)!
  const former = pins('10.0.0.1')
  const extra = read('nsqd.extra.cfg')
  writeFileSync(at('nsqd.extra.cfg'), `host_channels = ["t/b@b.example", "t/d@d"]\n${extra}`)
  const { err } = await cluster('replace', 'b.example', 'e')
  assert.match(err, /has t\/b@b.example\. If e is to get the same channels/)
  writeFileSync(at('nsqd.extra.cfg'), extra)
  await init()
  // NATS admits the new machine's key in place of the old one's.
  assert.deepEqual(
    pins('10.0.0.1').map((pin, i) => pin === former[i]),
    [true, false, true],
  )
  assert.deepEqual(pins('e'), pins('10.0.0.1'))
  assert.match(read('machines/e/nats.conf'), /^server_name: nats-2$/m)
  assert.match(read('machines/e/nsqd.cfg'), /^id = 5$/m)
  assert.doesNotMatch(files(/^(machines|app|admin|prometheus)/).join(), /b\.example/)
})

test('a removed machine leaves no address behind, and its node id is not reused', async () => {
  assert.match((await cluster('remove', 'e')).err, /runs one of the three NATS servers/)
  await cluster('add', 'mistyped')
  assert.equal((await cluster('remove', 'mistyped')).code, 0)
  assert.doesNotMatch(files(/^(machines|app|admin|prometheus)/).join(), /mistyped/)
  assert.match((await cluster('remove', 'mistyped')).err, /is not one of the machines/)
  await cluster('add', 'f')
  assert.match(read('machines/f/nsqd.cfg'), /^id = 7$/m)
})

test('aliases reach the certificates of present and later machines, and restart nothing', async () => {
  const earlier = files(/\/e\/.*\.(key|cfg|conf)$/)
  assert.equal((await init('--alias=MQ.example')).code, 0)
  assert.equal((await init('--alias=10.0.0.100')).code, 0)
  await cluster('add', 'g')
  for (const host of ['e', 'g']) {
    const certificate = new X509Certificate(read(`machines/${host}/host.pem`))
    for (const name of [host, 'mq.example', 'localhost'])
      assert.ok(certificate.checkHost(name), name)
    for (const ip of ['10.0.0.100', '127.0.0.1']) assert.ok(certificate.checkIP(ip), ip)
  }
  assert.deepEqual(files(/\/e\/.*\.(key|cfg|conf)$/), earlier)
  assert.match(read('app/connection.toml'), /^other_addresses = .*"mq.example:4150"/m)
  assert.match(read('app/connection.toml'), /"mq.example:4250".*"mq.example:4252"/)
  // Only on a machine is the local nsqd known to be the cluster's.
  assert.match(read('machines/e/admin/connection.toml'), /^other_addresses = .*"127.0.0.1:4151"/m)
  assert.doesNotMatch(read('admin/connection.toml'), /127.0.0.1|localhost/)
})

test('an older tsq does not downgrade the machines by accident', async () => {
  writeFileSync(
    at('cluster.json'),
    read('cluster.json').replace(/"version": ".*"/, '"version": "100.0.0"'),
  )
  const earlier = files(/./)
  assert.match((await cluster('init')).err, /is for tsq 100.0.0/)
  assert.deepEqual(files(/./), earlier)
  assert.match((await cluster('renew')).err, /keep the package written by tsq 100.0.0/)
  assert.equal((await init()).code, 0)
  assert.equal((await cluster('renew')).err, '')
})

test("commands take a connection file's credentials for its own servers only", async (t) => {
  const secured = await startNsqd(t, 1, {
    tlsCert: at('machines/10.0.0.1/host.pem'),
    tlsKey: at('machines/10.0.0.1/host.key'),
    tlsRequired: 'true',
    httpsAddress: '127.0.0.1:0',
    gossipAddress: '127.0.0.1:0',
    gossipKeyFile: gossipKeyFile(),
    usersFile: at('users.toml'),
    httpAuth: true,
  })
  const open = await startNsqd(t, 2)
  const file = at('app/local.toml')
  const text = `lookupd_http_addresses = ["https://${secured.httpsAddress}"]
    nsqd_tcp_addresses = ["${open.tcpAddress}", "${secured.tcpAddress}"]
    nsqd_secret_file = "secret"
    tls_root_ca_file = "ca.pem"`
  writeFileSync(file, text)
  const env = { TSQ_CLI_CONNECTION_FILE: file }
  // The first node offers no TLS, so it is skipped.
  assert.equal((await tsqWith({ env }, 'pub', 'orders', 'x')).err, '')
  assert.match((await tsqWith({ env }, 'topic', 'list')).out, /^orders +1/m)
  assert.match((await tsqWith({ env }, 'topic', 'delete', 'orders')).err, /UNAUTHORIZED/)
  assert.doesNotMatch((await tsqWith({ env }, 'status')).out, /no cluster/)

  writeFileSync(file, text.replace(`"${open.tcpAddress}",`, ''))
  assert.equal(
    (await tsqWith({ env }, 'pub', 'other', 'x', `--nsqd-tcp-address=${open.tcpAddress}`)).err,
    '',
  )
  const elsewhere = { env: { ...env, TSQ_CLI_NSQD_HTTP_ADDRESS: open.httpAddress } }
  assert.match((await tsqWith(elsewhere, 'topic', 'list')).out, /^other/m)
  assert.match(
    (await tsqWith(elsewhere, 'topic', 'list', `--connection-file=${file}`)).out,
    /^orders/m,
  )
  const mixed = `--lookupd-http-address=https://${secured.httpsAddress},${open.httpAddress}`
  assert.match(
    (await tsq('topic', 'list', `--connection-file=${file}`, mixed)).err,
    /does not run with --tls-required/,
  )

  writeFileSync(file, text.replace('tls_root_ca', 'tls_rot_ca'))
  assert.match(
    (await tsqWith({ env }, 'topic', 'list')).err,
    /unknown key tls_rot_ca_file; did you mean/,
  )
  assert.match(
    (await tsqWith(elsewhere, 'topic', 'delete', 'other', '--connection-file=')).err,
    /needs a value/,
  )
})

test('every machine gets an outbox relay once a database is named', async () => {
  const dir = folder.at('with-relay')
  const again = (...args: string[]): Promise<Outcome> =>
    tsq('cluster', 'init', `--package=${folder.at('tsq.tgz')}`, `--dir=${dir}`, ...args)
  const text = (name: string): string => readFileSync(`${dir}/${name}`, 'utf8')
  assert.match((await again('--disk=50GB', 'http://a/', 'b', 'c')).out, /outbox-relay\.cfg/)
  assert.doesNotMatch(
    text('machines/a/machine.env') + text('prometheus/prometheus.yml'),
    /relay|outbox/,
  )

  const url = 'postgres_url = "postgres://relay@db/shop"\n'
  for (const [options, problem] of [
    ['table = "t"\n', /postgres-url is required/],
    [`${url}tabel = "t"\n`, /unknown key tabel/],
    [`${url}nsqd_tcp_address = "x:1"\n`, /remove nsqd_tcp_address/],
  ] as const) {
    writeFileSync(`${dir}/outbox-relay.cfg`, options)
    assert.match((await again()).err, problem)
  }

  writeFileSync(`${dir}/outbox-relay.cfg`, url)
  assert.equal((await again()).err, '')
  assert.match(text('machines/b/machine.env'), /^relay_address='b:4182'$/m)
  assert.match(text('prometheus/prometheus.yml'), /tsq-outbox\.rules\.yml[^]*"a:4182", "b:4182"/)
  assert.match(
    text('machines/b/tsq-outbox-relay.service'),
    /--config=\/etc\/tsq-outbox\/relay.cfg$/m,
  )
  const installed = text('machines/b/outbox/relay.cfg').replace(
    '/etc/tsq-outbox',
    `${dir}/machines/b/outbox`,
  )
  const input = {
    program: 'outbox relay',
    argv: ['--config=x'],
    env: {},
    readFile: () => installed,
  }
  const relay = resolveOptions(relayOptions, { ...input, rules: relayRules })
  assert.ok(relay.kind === 'options')
  assert.deepEqual(relay.warnings, [])
  assert.deepEqual(relay.values.lookupdHttpAddresses, [
    'https://a:4152',
    'https://b:4152',
    'https://c:4152',
  ])
  assert.equal(readFileSync(relay.values.nsqdSecretFile, 'utf8'), text('app/secret'))
})

test(
  "the relay's alerts fire as their tests say",
  { skip: commandMissing('promtool', 'apt-get install prometheus') },
  () => {
    const cwd = new URL('../../../../../contrib/prometheus', import.meta.url)
    const output = execFileSync('promtool', ['test', 'rules', 'tsq-outbox.rules.test.yml'], { cwd })
    assert.match(String(output), /SUCCESS/)
  },
)
