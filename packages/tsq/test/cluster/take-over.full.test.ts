// interop/deploy/fleet takes over real machines.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import { formatToml, resolveOptions } from '@tsq/daemon'
import { checkConfig, nsqdOptions } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import {
  connectionFile,
  haproxyConfig,
  nsqdConfig,
  prometheusConfig,
} from '../../src/cluster/configs.ts'
import { propose } from '../../src/cluster/fleet/proposal.ts'
import { refusalsOf } from '../../src/cluster/fleet/refusals.ts'
import type { SurveyedNode } from '../../src/cluster/fleet/survey.ts'
import { ClusterFolder } from '../../src/cluster/folder.ts'
import { createSecrets, generate } from '../../src/cluster/generate.ts'
import { newPlan, type Plan, withMachine, withReplacement } from '../../src/cluster/plan.ts'
import { installMachines, restartMachines } from '../../src/cluster/rollout.ts'
import { quoted, type Remote } from '../../src/cluster/ssh.ts'

const HOSTS = ['a', 'b', 'c']
const EMPTY = newPlan(HOSTS, 1e11)

function node(host: string, flags = '', given: Partial<SurveyedNode> = {}): SurveyedNode {
  const argv = flags.split(' ').filter(Boolean)
  const read = resolveOptions(nsqdOptions, { program: 'nsqd', argv, env: {} })
  assert.ok(read.kind === 'options')
  return {
    host,
    unit: 'nsqd',
    user: 'nsq',
    groups: [],
    users: [],
    gossipKeys: '',
    clusterFiles: [],
    hasDynamicUser: false,
    dependents: [],
    version: '1.3.0',
    options: read.values,
    file: {},
    warnings: [],
    broadcastAddress: `${host}.example`,
    dataPath: '/data/nsq',
    dataBytes: 1_000,
    memoryBytes: 0,
    freeBytes: 1_001,
    listeningPorts: [4150, 4151],
    topics: [],
    ...given,
  }
}

function topics(name: string, channels: Record<string, string | undefined>) {
  const listed = Object.entries(channels).map(([channel, agent]) => ({
    channel_name: channel,
    deferred_count: 0,
    clients: agent === undefined ? [] : [{ user_agent: agent }],
  }))
  return { topics: [{ topic_name: name, channels: listed }] }
}

test('each node runs with the options that it had', async () => {
  const flags = [
    '--lookupd-tcp-address=l1:4160 --lookupd-tcp-address=l2:4160 --msg-timeout=90s --max-msg-size=2000000',
    '--e2e-processing-latency-percentile=0.5,0.99 --log-level=warn --snappy=false --statsd-address=s:8125',
    '--auth-http-address=auth:80 --max-req-timeout=2h --statsd-prefix=q.%s --max-deflate-level=3',
  ].join(' ')
  const nodes = HOSTS.map((host, i) =>
    node(host, `${flags} --node-id=${i + 7} --max-rdy-count=${i + 10} --tcp-address=${host}:4150`),
  )
  const { plan, sharedOptions, problems } = propose(EMPTY, nodes, 'invoices')
  assert.deepEqual(problems, [])
  const defaults: Record<string, unknown> = node('a').options
  for (const [i, machine] of plan.machines.entries()) {
    const { options } = await checkConfig('x', nsqdConfig(plan, machine, formatToml(sharedOptions)))
    const now: Record<string, unknown> = options
    for (const [name, value] of Object.entries(nodes[i]!.options)) {
      if (JSON.stringify(value) !== JSON.stringify(defaults[name]))
        assert.deepEqual(now[name], value, name)
    }
    assert.deepEqual(
      [options.broadcastAddress, options.replicatedTopics, options.httpAuth],
      [`${machine.host}.example`, 'invoices', false],
    )
  }
})

for (const [flags, given, expected] of [
  ['--tls-cert=/a.pem --tls-key=/a.key', {}, /a and b differ in their use of TLS/],
  ['--tls-cert=/home/a.pem --tls-key=/a.key', {}, /b: .* cannot use \/home\/a.pem/],
  ['--tcp-address=0.0.0.0:5150', {}, /a and b differ in their TCP ports/],
  ['--auth-http-address=auth:80', {}, /differ in their logins/],
  ['', { users: [{ name: 'x' }] }, /differ in their users/],
  ['', { clusterFiles: ['/etc/nsqd/ca.pem'] }, /rename the present one/],
  ['', { certificateProblem: 'it has expired' }, /b: it has expired/],
  ['', { broadcastAddress: 'localhost' }, /broadcast address/],
  ['', { dataPath: '/' }, /cannot use the data path/],
  ['', { dataPath: '/home/nsq' }, /cannot use the data path/],
  ['', { dataPath: '/data/$(x)' }, /cannot use the data path/],
  ['', { hasDynamicUser: true }, /permanent user/],
  ['', { unit: 'nsq', dependents: ['archive.service'] }, /archive.service must no longer/],
  ['', { freeBytes: 1_000 }, /the import write up to/],
  ['', { memoryBytes: 1 }, /the import write up to/],
  ['', { listeningPorts: [4222] }, /port 4222/],
] as const) {
  test(`a node with ${flags || JSON.stringify(given)} is refused`, () => {
    const { problems } = propose(EMPTY, [node('a'), node('b', flags, given), node('c')], '*')
    assert.match(problems.join('\n'), expected)
  })
}

for (const [flags, expected] of [
  ['--replicate-to=nats://n:4222 --node-id=1', /already replicates.* Keep running them by hand/],
  ['--tls-cert=a --tls-key=b --tls-client-auth-policy=require', /Give the clients logins/],
  ['--tls-cert=a --tls-key=b --https-address=', /cannot reach --https-address=;/],
  ['--http-address=127.0.0.1:4151', /cannot reach --http-address=127.0.0.1:4151/],
  ['--tcp-address=/run/nsqd.sock', /cannot reach --tcp-address/],
  ['--broadcast-tcp-port=9150', /listens on port 4150 but advertises 9150/],
  ['--tcp-address=:5150 --broadcast-tcp-port=5150', /^$/],
] as const) {
  test(`the reason to refuse ${flags}`, () => {
    assert.match(refusalsOf(node('a', flags).options).join(), expected)
  })
}

/** The options of each node, and last those of a machine that is added later. */
async function optionsAfter(flags: string | ((host: string) => string), given = {}, changes = {}) {
  const nodes = HOSTS.map((host) =>
    node(host, typeof flags === 'string' ? flags.replaceAll('HOST', host) : flags(host), given),
  )
  const { plan: proposed, sharedOptions, problems } = propose(EMPTY, nodes, '*')
  assert.deepEqual(problems, [])
  const plan = { ...withMachine(proposed, '10.0.0.4'), ...changes }
  const configs = plan.machines.map((one) => nsqdConfig(plan, one, formatToml(sharedOptions)))
  const checked = await Promise.all(configs.map((config) => checkConfig('x', config)))
  return { plan, all: checked.map(({ options }) => options) }
}

test("a fleet's ports hold for later machines and commands, and no port opens on another address", async () => {
  const flags = '--tcp-address=:5150 --http-address=HOST:4152'
  const { plan, all } = await optionsAfter(flags, { listeningPorts: [5150, 4152] })
  assert.deepEqual(
    [all[0]!, all[3]!].map((one) => [one.tcpAddress, one.httpAddress, one.httpsAddress]),
    [
      [':5150', 'a:4152', 'a:4153'],
      ['10.0.0.4:5150', '10.0.0.4:4152', '10.0.0.4:4153'],
    ],
  )
  assert.match(connectionFile(plan, 'app'), /"http:\/\/a:4152".*\n.*"a:5150"/)
  assert.match(prometheusConfig(plan, false), /"a:4153"/)
  assert.match(haproxyConfig(plan), /check port 4152 [^]* a:5150\n[^]* a:4153\n/)
})

test('certificates, the demand for TLS and an auth server are kept', async () => {
  const flags =
    '--tls-cert=/ssl/HOST.pem --tls-key=/ssl/key --tls-required=tcp-https --tls-min-version=tls1.3 --auth-http-address=auth:80'
  const { all } = await optionsAfter(flags)
  assert.deepEqual(
    all.map(({ tlsCert }) => tlsCert),
    ['/ssl/a.pem', '/ssl/b.pem', '/ssl/c.pem', '/etc/nsqd/server.pem'],
  )
  for (const one of all) {
    assert.deepEqual(
      [one.tlsRequired, one.tlsMinVersion, one.authHttpAddresses, one.httpAuth, one.usersFile],
      ['tcp-https', 'tls1.3', ['auth:80'], false, '/etc/nsqd/users.toml'],
    )
  }
  const [closed] = (await optionsAfter(flags, {}, { isOpen: false })).all
  assert.deepEqual(
    [closed!.tlsCert, closed!.tlsRequired, closed!.httpAuth],
    ['/ssl/a.pem', 'true', true],
  )
})

test("a later machine registers with the fleet's nsqlookupds, however the nodes name them", async () => {
  for (const odd of ['l2:4160 l1:4160', '127.0.0.1:4160 l2:4160']) {
    const { all } = await optionsAfter((host) =>
      (host === 'b' ? odd : 'l1:4160 l2:4160').replaceAll(/\S+/g, '--lookupd-tcp-address=$&'),
    )
    assert.deepEqual(all[3]!.nsqlookupdTcpAddresses, ['l1:4160', 'l2:4160'])
  }
})

test('gossip keeps its port and label, and gains no key that would split it', async () => {
  const flags = '--gossip-address=0.0.0.0:8000 --gossip-label=shop'
  for (const [gossipKeys, file] of [
    ['', ''],
    ['key', '/etc/nsqd/gossip.key'],
  ]) {
    const { all } = await optionsAfter(flags, { gossipKeys, listeningPorts: [8000] })
    for (const one of all) {
      assert.deepEqual([one.gossipKeyFile, one.gossipLabel], [file, 'shop'])
      assert.match(`${one.gossipAddress} ${one.gossipJoin.join()}`, /:8000 a:8000,/)
    }
  }
})

test('nodes with logins need a key for their gossip', () => {
  const flags = '--gossip-address=0.0.0.0:8000 --auth-http-address=auth:8080'
  const problemsWith = (gossipKeys: string): string => {
    const nodes = HOSTS.map((host) => node(host, flags, { gossipKeys }))
    return propose(EMPTY, nodes, '').problems.join()
  }
  assert.match(problemsWith(''), /First give every node the same --gossip-key-file/)
  assert.equal(problemsWith('key'), '')
})

test('a fleet that gossips without a key cannot come to require logins', async () => {
  using temporary = new TempFolder('take-over')
  const folder = new ClusterFolder(temporary.at('cluster'))
  await createSecrets(folder)
  const nodes = HOSTS.map((host) => node(host, '--gossip-address=0.0.0.0:8000'))
  const plan = { ...propose(EMPTY, nodes, '').plan, isOpen: false }
  await assert.rejects(generate(folder, plan, assert.fail), /the nodes need a key for gossip/)
  assert.equal(folder.has('cluster.json'), false)
})

test("a host's own channel is a problem only on a replicated topic", () => {
  const nodes = HOSTS.map((host) =>
    node(host, '', topics('a.b', { all: 'go', 'x#ephemeral': 'go', [`own-${host}`]: 'go' })),
  )
  assert.equal(propose(EMPTY, nodes, 'other,a.*').problems.length, 3)
  const { plan, problems, sharedOptions } = propose(EMPTY, nodes, 'a..,a')
  assert.deepEqual(problems, [])
  assert.deepEqual(plan.takeover, {
    topics: ['a.b'],
    channels: [['a.b', 'all']],
    paused: [],
  })
  assert.deepEqual(
    sharedOptions['host_channels'],
    HOSTS.map((host) => `a.b/own-${host}@${host}.example`),
  )
})

test('a channel that several hosts have is kept from new machines only if one host reads it', () => {
  const nodes = [
    node('a', '', topics('t', { spread: 'go', both: 'go', idle: undefined })),
    node('b', '', topics('t', { spread: undefined, both: 'go', idle: undefined })),
    node('c', '', topics('t', {})),
  ]
  const { sharedOptions, cautions } = propose(EMPTY, nodes, 'other')
  assert.deepEqual(sharedOptions['host_channels'], ['t/spread@a.example', 't/spread@b.example'])
  assert.match(
    cautions.join(),
    /t\/spread has consumers only on a.*t\/both is only on.*t\/idle is only on/,
  )
})

test('a channel that a node already gives to one host stays there', () => {
  const nodes = [
    node('a', '--host-channel=t/c@a.example', topics('t', { c: 'go' })),
    node('b'),
    node('c'),
  ]
  const { plan, sharedOptions } = propose(EMPTY, nodes, 'other')
  assert.deepEqual(
    [plan.takeover!.channels, sharedOptions['host_channels']],
    [[], ['t/c@a.example']],
  )
  assert.doesNotMatch(plan.machines[0]!.kept!.options, /host_channels/)
})

test('consumers on one host are told that they will get all of a replicated topic', () => {
  const nodes = HOSTS.map((host) => {
    const clients = host === 'a' ? [{ user_agent: 'go' }] : []
    const channels = [{ channel_name: 'c', deferred_count: 0, clients }]
    return node(host, '', { topics: [{ topic_name: 't', channels }] })
  })
  const { cautions } = propose(EMPTY, nodes, 't')
  assert.match(cautions.join(), /only on a, which will get the whole topic.*leave t out of/)
})

test('only a pause on all nodes is recorded, and an idle channel is named', () => {
  const nodes = HOSTS.map((host) => {
    const channels = [
      { channel_name: 'all', deferred_count: 0, paused: true },
      { channel_name: 'one', deferred_count: 0, paused: host === 'a' },
    ]
    return node(host, '', { topics: [{ topic_name: 't', paused: true, channels }] })
  })
  const { plan, cautions } = propose(EMPTY, nodes, 't')
  assert.deepEqual(plan.takeover!.paused, [['t'], ['t', 'all']])
  assert.match(cautions.join(), /t\/all is paused.*t\/one has no consumer/)
})

test('an archiver that order would starve is named', () => {
  const nodes = HOSTS.map((host) => node(host, '', topics('t', { archive: 'nsq_to_file/1.3.0' })))
  assert.match(propose(EMPTY, nodes, 't').cautions.join(), /tsq channel set t archive order_by=off/)
})

test("a replacement inherits no data path, and the node's addresses only at the same host", () => {
  const { plan } = propose(
    EMPTY,
    HOSTS.map((host) => node(host)),
    '*',
  )
  const keys = (host: string) =>
    Object.keys(withReplacement(plan, 'c', host).machines[2]!).toSorted()
  assert.deepEqual(keys('c'), ['host', 'kept', 'nats', 'nodeId'])
  assert.deepEqual(keys('d'), ['host', 'nats', 'nodeId'])
})

test('a quoted word stays one word', () => {
  for (const word of ["it's", '$(x) `y`', '', '*', 'a\nb'])
    assert.equal(
      execFileSync('sh', ['-c', `printf %s ${quoted(word)}`], { encoding: 'utf8' }),
      word,
    )
})

/** Returns the steps that have changed a machine or waited, and the error if there is one. */
async function stepsOf(
  plan: Plan,
  fresh: string,
  failing: RegExp,
  act: (rollout: Parameters<typeof restartMachines>[0]) => Promise<void>,
): Promise<string[]> {
  using temporary = new TempFolder('rollout')
  const folder = new ClusterFolder(temporary.path)
  for (const { host } of plan.machines) folder.write(`machines/${host}/install.sh`, '')
  const steps: string[] = []
  const remote: Remote = async (host, script) => {
    const words = script.match(
      /(?<=install\.sh" ).*|ok-to-stop|(?<=^systemctl restart ).*|JetStream is off/gm,
    )
    const step = [host, ...(words ?? [])].join(' ').trim()
    if (words !== null) steps.push(step)
    if (failing.test(step)) throw new Error('it has failed')
    return fresh.includes(host) ? '' : 'installed'
  }
  await act({ folder, plan, remote, waitMs: 1_000, report: () => undefined }).catch(() =>
    steps.push('error'),
  )
  return steps
}

const NEVER = /^$/
const install = (rollout: Parameters<typeof installMachines>[0]) =>
  installMachines(rollout, [], false)

test('new machines are installed first, and the first failure ends it', async () => {
  const all = ['c --wait=1s', 'a --wait=1s', 'b --wait=1s', 'a ok-to-stop']
  assert.deepEqual(await stepsOf(EMPTY, 'c', NEVER, install), all)
  assert.deepEqual(await stepsOf(EMPTY, 'c', /^a --/, install), [...all.slice(0, 2), 'error'])
  assert.deepEqual(await stepsOf(EMPTY, 'c', /^b$/, install), ['error'], 'b cannot be reached')
})

test('commands discover nodes over HTTPS only once every machine requires logins', async () => {
  const plan: Plan = { ...EMPTY, isOpen: false, isClosing: true }
  assert.match(connectionFile(plan, 'admin'), /^lookupd_http_addresses = \["http:/m)
  let file = ''
  const steps = await stepsOf(plan, '', NEVER, async (rollout) => {
    await installMachines(rollout, ['a', 'b'], false)
    assert.ok(!rollout.folder.has('admin/connection.toml'))
    await install(rollout)
    file = rollout.folder.read('admin/connection.toml').toString()
    assert.deepEqual(rollout.folder.readPlan(), { ...EMPTY, isOpen: false })
  })
  assert.equal(steps.at(-1), 'a ok-to-stop')
  assert.match(file, /^lookupd_http_addresses = \["https:/m)
})

test('after a replacement, NATS admits the new machine, and every restart still waits', async () => {
  const plan = withReplacement(EMPTY, 'c', 'd')
  const [d, a, b] = ['d', 'a', 'b'].map((host) => `${host} --wait=1s --replaced=c`)
  const expected = [d, 'a --prepare', 'b --prepare', a, b, 'a ok-to-stop']
  assert.deepEqual(await stepsOf(plan, 'd', NEVER, install), expected)
  const [first] = await stepsOf(withReplacement(plan, 'd', 'c'), 'c', NEVER, install)
  assert.equal(first, 'c --wait=1s --replaced=d', 'an address that is in use again is judged')
})

test('the user who has reached the machines is remembered', async () => {
  await stepsOf({ ...EMPTY, sshUser: 'deploy' }, '', NEVER, async (rollout) => {
    rollout.folder.writePlan(EMPTY)
    await install(rollout)
    assert.equal(rollout.folder.readPlan()!.sshUser, 'deploy')
  }).then((steps) => assert.ok(!steps.includes('error')))
})

test('a restart waits before each server, and stops at the first problem', async () => {
  const steps = await stepsOf(EMPTY, '', /^b .* tsq-nats/, (one) => restartMachines(one, []))
  const revivals = HOSTS.map((host) => `${host} JetStream is off`)
  const expected = [
    ...revivals,
    'a ok-to-stop tsq-nats',
    'a ok-to-stop nsqd',
    'b ok-to-stop tsq-nats',
    'error',
  ]
  assert.deepEqual(steps, expected)
})
