import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { parseToml, resolveOptions } from '@tsq/daemon'
import { nsqdOptions, nsqdRules } from '@tsq/nsqd'
import { VERSION } from '@tsq/protocol'

import { repositoryFolder } from '../folders.ts'
import { composeMissing, composeServices } from './compose.ts'
import { CHART, helm, helmMissing, render, renderYaml, REPLICATED } from './helm.ts'

const withHelm = { skip: helmMissing() }

function rules(folder: string): string {
  return readFileSync(join(folder, 'tsq-nsqd.rules.yml'), 'utf8')
}

test("the chart has this release's version and alert rules", () => {
  const original = rules(join(repositoryFolder, 'contrib/prometheus'))
  assert.equal(rules(join(CHART, 'files')), original, 'copy the rules from contrib/prometheus')
  assert.ok(readFileSync(join(CHART, 'Chart.yaml'), 'utf8').includes(`appVersion: ${VERSION}\n`))
})

test('the chart passes helm lint, and refuses mistaken values', withHelm, () => {
  for (const values of [[], [REPLICATED, '--set=monitoring.enabled=true']]) {
    assert.match(
      helm('lint', '--strict', '--kube-version=1.28.0', CHART, ...values),
      /0 chart\(s\) failed/,
    )
  }
  assert.throws(() => renderYaml('tsq', '--set=nsqd.replica=3'), /replica/)
  assert.throws(
    () => renderYaml('tsq', '--set=replication.servers={nats://a}'),
    /needs replication.enabled/,
  )
})

test('the replicated chart has budgets, anti-affinity and alerts for its own job', withHelm, () => {
  const resources = render('tsq', REPLICATED, '--set=monitoring.enabled=true')
  const of = (kind: string): string[] =>
    resources.filter((one) => one.kind === kind).map((one) => JSON.stringify(one))
  assert.equal(
    of('PodDisruptionBudget').filter((text) => text.includes('"maxUnavailable":1')).length,
    2,
  )
  assert.equal(
    of('StatefulSet').filter((text) => text.includes('"podAntiAffinity":{"required')).length,
    2,
  )
  assert.equal(
    of('Service').filter((text) => text.includes('"publishNotReadyAddresses":true')).length,
    2,
  )
  assert.match(of('PodMonitor')[0]!, /"replacement":"shop\/tsq-nsqd"/)
  assert.match(of('PrometheusRule')[0]!, /up\{job=\\"shop\/tsq-nsqd\\"\}.*NsqdReplicaMissing/)
})

test(
  'a single nsqd has no budget, which would block a drain while it is not ready',
  withHelm,
  () => {
    assert.doesNotMatch(renderYaml('tsq'), /PodDisruptionBudget/)
  },
)

test("NATS's ports name their protocol for service meshes", withHelm, () => {
  assert.equal(renderYaml('tsq', REPLICATED).match(/port: [46]222, appProtocol: tcp/g)?.length, 2)
})

test("the chart keeps the image's entry point, and gives nsqd a writable TMPDIR", withHelm, () => {
  const containers = render('tsq').flatMap(({ spec }) => spec?.template?.spec.containers ?? [])
  assert.deepEqual(
    containers.map(({ command }) => command),
    [undefined, undefined],
  )
  const { env } = containers.find(({ args }) => args[0] === 'nsqd')!
  assert.equal(env!.find(({ name }) => name === 'TMPDIR')?.value, '/data')
})

test('the chart names the registry of each image, as CRI-O requires', withHelm, () => {
  const yaml = renderYaml('tsq', REPLICATED, '--set=image.repository=registry.example/tsq')
  const registries = yaml.match(/(?<=^ +image: ")[^/"]+/gm)
  assert.deepEqual(new Set(registries), new Set(['registry.example', 'docker.io']))
})

test("the chart's readiness probe can be the one for consumers", withHelm, () => {
  assert.match(renderYaml('tsq'), /readinessProbe:\s+httpGet: \{ path: \/ready, port: http/)
  assert.match(renderYaml('tsq', '--set=nsqd.readiness=delivering'), /path: \/delivering,/)
})

test('the chart asks for standbys', withHelm, () => {
  assert.match(renderYaml('tsq', REPLICATED), /--replicate-standby/)
  assert.doesNotMatch(renderYaml('tsq', REPLICATED, '--set=replication.standby=false'), /standby/)
})

test('the image, the unit, Compose and the chart leave the level to nsqd', withHelm, () => {
  for (const file of ['Dockerfile', 'contrib/systemd/nsqd.service', 'deploy/compose/single.yaml'])
    assert.doesNotMatch(readFileSync(join(repositoryFolder, file), 'utf8'), /ack.after/i)
  assert.doesNotMatch(renderYaml('tsq'), /ack.after/i)
})

test('without logins, browsers may use only the names of the Services', withHelm, () => {
  const open = renderYaml('tsq')
  assert.match(open, /- --allowed-host=tsq-nsqadmin$/m)
  assert.match(open, /- --allowed-host=tsq-nsqadmin\.[\w-]+\.svc\.cluster\.local$/m)
  assert.match(open, /- --allowed-host=tsq-nsqd$/m)
  const users = '--set=auth.usersSecret=users,auth.nsqadminSecret=ui'
  assert.match(renderYaml('tsq', users), /--allowed-host=tsq-nsqadmin/)
  const logins = `${users},nsqadmin.extraArgs={--user=ann:admin:hash}`
  assert.doesNotMatch(renderYaml('tsq', logins), /--allowed-host/)
})

test(
  'with users, gossip has a key, which the chart generates unless it is given one',
  withHelm,
  () => {
    const users = '--set=auth.usersSecret=users,auth.nsqadminSecret=ui'
    const resources = render('tsq', users)
    const secret = resources.find(({ metadata }) => metadata.name === 'tsq-nsqd-gossip')
    const [, stored = ''] = /"key":"(.*?)"/.exec(JSON.stringify(secret)) ?? []
    assert.equal(Buffer.from(atob(stored), 'base64').length, 32)
    assert.match(
      JSON.stringify(resources),
      /--gossip-key-file=\/etc\/tsq\/gossip\/key.*"secretName":"tsq-nsqd-gossip"/,
    )
    assert.match(renderYaml('tsq', `${users},auth.gossipKeySecret=mine`), /secretName: "mine"/)
    for (const own of [
      'auth.gossipKeySecret=mine',
      'nsqd.extraArgs={--gossip-key-file=/key}',
      'nsqd.config=gossip_key_file = "/key"',
    ])
      assert.doesNotMatch(renderYaml('tsq', `${users},${own}`), /tsq-nsqd-gossip/, own)
    assert.doesNotMatch(renderYaml('tsq'), /gossip-key/)
  },
)

function withOwnNats(values: string): string {
  return renderYaml('tsq', REPLICATED, `--set=replication.servers={nats://a},${values}`)
}

test('an existing NATS needs its monitoring ports, or somebody who vouches', withHelm, () => {
  for (const values of ['replication.assumeSynced=false', 'replication.monitors={a:8222}'])
    assert.throws(() => withOwnNats(values), /must have sync_interval: always/)
  const monitored = withOwnNats('replication.monitors={a:8222,b:8222,c:8222}')
  assert.match(monitored, /--replicate-monitor=a:8222,b:8222,c:8222/)
  assert.doesNotMatch(monitored, /assume-synced/)
  assert.match(withOwnNats('replication.assumeSynced=true'), /- --replicate-assume-synced$/m)
  assert.match(
    withOwnNats('nsqd.extraArgs={--replicate-assume-synced}'),
    /--replicate-assume-synced/,
  )
})

test(
  'with an existing NATS, the chart runs no servers and nsqd accepts its flags',
  withHelm,
  () => {
    const login = '--replicate-credentials=/etc/tsq/secrets/nats/user.creds'
    const values = `--set=replication.servers={tls://a:4222,tls://b:4222},replication.assumeSynced=true,nsqd.secrets={nats},nsqd.extraArgs={${login}}`
    const resources = render('tsq', REPLICATED, values)
    assert.match(JSON.stringify(resources), /"mountPath":"\/etc\/tsq\/secrets\/nats"/)
    const containers = resources.flatMap(({ spec }) => spec?.template?.spec.containers ?? [])
    assert.deepEqual(containers.map(({ args }) => args[0]!).toSorted(), ['nsqadmin', 'nsqd'])
    const [, ...args] = containers.find((one) => one.args[0] === 'nsqd')!.args
    const argv = args.map((word) =>
      word
        .replace('$(POD_NAME)', 'tsq-nsqd-2')
        .replace('$(POD_INDEX)', '2')
        .replace('$(POD_IP)', 'fd00::5'),
    )
    const resolved = resolveOptions(nsqdOptions, {
      program: 'nsqd',
      argv,
      rules: nsqdRules,
      readFile: () => '',
    })
    assert.ok(resolved.kind === 'options', JSON.stringify(resolved))
    const { nodeId, replicateTo, clusterName, broadcastAddress } = resolved.values
    assert.deepEqual(
      [nodeId, replicateTo, clusterName, broadcastAddress],
      [
        2,
        'tls://a:4222,tls://b:4222',
        'shop_tsq',
        'tsq-nsqd-2.tsq-nsqd-pods.shop.svc.cluster.local',
      ],
    )
  },
)

test('with users, nsqd requires them, and the web UI and Prometheus log in', withHelm, () => {
  const values = '--set=monitoring.enabled=true,auth.usersSecret=users'
  assert.throws(
    () => renderYaml('tsq', `${values},auth.monitoringSecret=m`),
    /needs auth.nsqadminSecret/,
  )
  assert.throws(
    () => renderYaml('tsq', `${values},auth.nsqadminSecret=ui`),
    /needs auth.monitoringSecret/,
  )
  assert.match(renderYaml('tsq', `${values},auth.http=false`), /--http-auth=false/)
  const text = JSON.stringify(
    render('tsq', `${values},auth.nsqadminSecret=ui,auth.monitoringSecret=m`),
  )
  for (const expected of [
    '"--auth-users-file=/etc/tsq/users/users.toml","--http-auth=true"',
    '"mountPath":"/etc/tsq/users"',
    '"secretName":"users"',
    '"--nsqd-secret-file=/etc/tsq/secrets/ui/secret"',
    '"mountPath":"/etc/tsq/secrets/ui"',
    '</dev/tcp/127.0.0.1/4171',
    '"authorization":{"credentials":{',
  ]) {
    assert.ok(text.includes(expected), expected)
  }
})

test("the chart's users get publish_only, unless they are to manage a topic", withHelm, () => {
  const passwordHash =
    'scrypt$16384$8$1$5B_V77RyDRKEZuxXHPUPeQ$7ESliWG3BugkC_6UJE1f2vg40_ZCfibFUw0SYRmKKUo'
  const subscribeTo = [{ topic: 'invoices', channels: ['shop'] }]
  const users = [
    { name: 'shop', passwordHash, publishTo: ['orders\\..*'], subscribeTo, queues: ['mail'] },
    { name: 'ui', passwordHash, manage: ['.*'] },
    { name: 'prometheus', passwordHash },
  ]
  const values = [`--set-json=auth.users=${JSON.stringify(users)}`, '--set=auth.nsqadminSecret=ui']
  const resources = render('tsq', ...values)
  const { metadata, stringData } = resources.find((one) => one.metadata.name === 'tsq-nsqd-users')!
  const text = JSON.stringify(resources)
  assert.ok(text.includes(`"secretName":"${metadata.name}"`) && text.includes('"--http-auth=true"'))
  const tables = parseToml(stringData!['users.toml']!)['users'] as { authorizations: object[] }[]
  assert.deepEqual(JSON.parse(JSON.stringify(tables.map(({ authorizations }) => authorizations))), [
    [
      { topic: 'orders\\..*', permissions: ['publish_only'] },
      { ...subscribeTo[0], permissions: ['subscribe'] },
      { topic: 'mail', channels: ['.*'], permissions: ['declare', 'subscribe_only'] },
    ],
    [{ topic: '.*', channels: ['.*'], permissions: ['manage', 'subscribe'] }],
    [],
  ])
  assert.throws(
    () => renderYaml('tsq', ...values, '--set=auth.usersSecret=u'),
    /either auth.users or/,
  )
})

test('Compose accepts both files, and what they mount exists', { skip: composeMissing() }, () => {
  for (const file of ['single.yaml', 'replicated.yaml']) {
    const services = composeServices(file, '--profile=monitoring', '--profile=balancer')
    assert.ok('prometheus' in services)
    const binds = Object.values(services).flatMap(({ volumes = [] }) =>
      volumes.filter(({ type }) => type === 'bind'),
    )
    assert.deepEqual(
      binds.filter(({ source }) => !existsSync(source)),
      [],
    )
  }
})
