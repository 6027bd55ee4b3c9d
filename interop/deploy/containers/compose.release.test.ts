// Runs both Compose files as they are, with Docker Compose against podman.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { composeMissing } from '../compose.ts'
import { natsImage, prometheusImage, tsqImage } from '../images.ts'
import { Engine } from './engine.ts'
import { Project } from './project.ts'
import { expectDelivery, publishDuring } from './traffic.ts'

const NODES = ['127.0.0.1:4151', '127.0.0.1:4251', '127.0.0.1:4351']
const ADMIN = 'http://127.0.0.1:4171/api'
const PROMETHEUS = 'http://127.0.0.1:9090/api/v1'

/** Consumes by way of the lookup API and the broadcast addresses. */
function consume(
  project: Project,
  node: string,
  topic: string,
  expected: readonly string[],
): Promise<void> {
  const container = ['podman', 'run', '--rm', `--network=${project.network}`, 'tsq']
  const tail = ['tsq', 'tail', `--lookupd-http-address=${node}:4151`, topic]
  return expectDelivery(project.engine, [...container, ...tail], expected)
}

function query(engine: Engine, expression: string, value: number): Promise<void> {
  const command = ['curl', '-s', '--data-urlencode', `query=${expression}`, `${PROMETHEUS}/query`]
  return engine.shows(command, new RegExp(`"value":\\[[\\d.]+,"${value}"]`))
}

async function expectMonitoring(engine: Engine, nodes: number): Promise<void> {
  await query(engine, 'sum(up{job="nsqd"})', nodes)
  const rules = readFileSync(
    join(repositoryFolder, 'contrib/prometheus/tsq-nsqd.rules.yml'),
    'utf8',
  )
  await engine.shows(
    async () => {
      const loaded = await engine.run('curl', '-s', `${PROMETHEUS}/rules?type=alert`)
      return `${loaded.match(/"health":"ok"/g)?.length} evaluated\n${loaded}`
    },
    new RegExp(`^${rules.match(/- alert:/g)!.length} evaluated`),
  )
}

async function single(engine: Engine): Promise<void> {
  const project = new Project(engine, 'single.yaml', 'tsq')
  const nodes = NODES.slice(0, 1)
  await project.up()
  await project.settles(1)
  await expectMonitoring(engine, 1)

  const killed = await publishDuring(engine, nodes, 'killed', () => project.crash('nsqd-1'))
  await project.settles(1)
  const recreated = await publishDuring(engine, nodes, 'recreated', () => project.down())
  await project.up()
  await engine.shows(['curl', '-s', `${ADMIN}/topics`], /killed.*recreated/)
  await consume(project, 'nsqd-1', 'killed', killed)
  await consume(project, 'nsqd-1', 'recreated', recreated)
  await project.compose('down', '--volumes')
}

/** Pipes a backup of the cluster out of a container, and back into another. */
async function restores(project: Project): Promise<void> {
  const { engine } = project
  const tsq = (service: string, words: string): Promise<string> =>
    engine.run('sh', '-c', `${project.command.join(' ')} exec -T ${service} tsq ${words}`)
  const nats = '--replicate-to=nats://nats-1:4222'
  const file = join(engine.folder, 'cluster.tsqbackup')
  await tsq('nsqd-1', 'topic set restored partitions=2')
  await tsq('nsqd-1', 'channel create restored billing')
  const acknowledged = await publishDuring(engine, NODES, 'restored', async () => {})
  await tsq('nsqd-1', `backup ${nats} - >${file}`)
  await tsq('nsqd-1', 'topic delete --yes restored')
  await tsq('nsqd-2', `restore ${nats} - <${file}`)
  await consume(project, 'nsqd-3', 'restored', acknowledged)
}

async function replicated(engine: Engine): Promise<void> {
  const project = new Project(engine, 'replicated.yaml', 'tsq-replicated')
  await project.up()
  await project.settles(3)
  await expectMonitoring(engine, 3)

  const killed = await publishDuring(engine, NODES, 'killed', () =>
    Promise.all([project.crash('nsqd-2'), project.crash('nats-2')]),
  )
  await project.settles(3)
  // The containers come back with other addresses.
  const recreated = await publishDuring(engine, NODES, 'recreated', () => project.down())
  await project.up()
  await project.settles(3)
  await consume(project, 'nsqd-3', 'killed', killed)
  await consume(project, 'nsqd-3', 'recreated', recreated)

  const lost = await publishDuring(engine, NODES, 'lost', async () => {
    await engine.podman('rm', '-f', '-t0', project.container('nsqd-1'), project.container('nats-1'))
    await engine.podman('volume', 'rm', 'tsq-replicated_nsqd-1', 'tsq-replicated_nats-1')
  })
  await consume(project, 'nsqd-2', 'lost', lost)
  await engine.shows(
    ['curl', '-s', `${ADMIN}/overview`],
    /failure stops publishing.*Check that nats-1 is running/,
  )
  await query(engine, 'count(ALERTS{alertname="NsqdDown",instance="nsqd-1:4151"})', 1)
  await project.up()
  await project.settles(3)

  await project.compose('stop', 'nats-2', 'nats-3')
  const health = (): Promise<string> => engine.health(project.container('nsqd-2'))
  await engine.shows(health, /^unhealthy: 4151\/ready: 503 NOK - replication: no quorum$/)
  assert.equal(await engine.run('curl', '-s', `${NODES[1]}/ping`), 'OK')
  await project.compose('start', 'nats-2', 'nats-3')
  await engine.shows(health, /^healthy/)
}

test('Compose', { skip: composeMissing() }, async (t) => {
  await using engine = await prepareOrSkip(t, async () => {
    const [nats, prometheus] = [await natsImage(), await prometheusImage()]
    return Engine.start({ tsq: await tsqImage(), [nats.name]: nats, [prometheus.name]: prometheus })
  })
  if (engine === undefined) return
  await t.test('one node keeps its messages through a kill and a new container', () =>
    engine.scenario(() => single(engine)),
  )
  await t.test('a backup of the cluster is restored from standard input', () =>
    engine.scenario(async () => {
      const project = new Project(engine, 'replicated.yaml', 'tsq-replicated')
      await project.up()
      await project.settles(3)
      await restores(project)
    }),
  )
  await t.test('three nodes keep messages through kills, new containers and a lost volume', () =>
    engine.scenario(() => replicated(engine)),
  )
})
