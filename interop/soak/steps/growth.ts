// How every run begins: one node of the previous release is upgraded through the archive, and grows into a cluster.
//
// It follows "A shorter interruption" in docs/guides/run/growing.md. The node has the cluster's
// certificate and users from the start, so that its clients can keep running.

import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'

import { until } from '@tsq/testing'

import {
  configure,
  type Machine,
  type Site,
  type SiteOptions,
  writeClusterFolder,
} from '../../partitions/limping/site/site.ts'
import { CHANNELS } from '../../partitions/limping/workload.ts'
import { TOPIC } from '../../partitions/topic.ts'
import { WORKERS } from '../application/application.ts'
import { HTTP_CHANNEL, HTTP_TOPICS } from '../application/http-clients.ts'
import { REPORTS } from '../application/reports.ts'
import type { Archive } from '../archive.ts'
import { RECOVERY, type Stage } from '../stage.ts'
import { LOCAL_TOPIC, PARTITIONED_TOPIC } from '../verdict/record.ts'
import { installClock } from './clocks.ts'
import { asFault } from './faults.ts'
import { addFilteredChannels } from './filters.ts'
import { deployWorker, restart } from './operations.ts'

const SETTINGS = { order_by: 'json:/customer', dedupe_by: 'json:/id', dedupe_for: '1h' }
/** All topics but the local one. */
const REPLICATED_TOPICS = [TOPIC, 'jobs', 'mail', REPORTS, PARTITIONED_TOPIC]

/** Writes the cluster's folder. An operator adds an option to its nsqd.extra.cfg, and repeats the command. */
export async function prepareCluster({ clusterFolder, usesNames }: SiteOptions): Promise<void> {
  await writeClusterFolder(clusterFolder, usesNames)
  const option = `replicated_topics = "${REPLICATED_TOPICS.join(',')}"\n`
  appendFileSync(`${clusterFolder}/nsqd.extra.cfg`, option)
  await writeClusterFolder(clusterFolder, usesNames)
}

/** Without `id`, the node gets another one when it joins, as most do. */
function configureAlone(machine: Machine, options: SiteOptions): void {
  configure(machine, options)
  const file = `${machine.number}-nsqd.cfg`
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replaceAll(/^(?:id|gossip_\w+|replicated?_\w+) = .*\n/gm, ''),
  )
}

/** Also creates the topics of the NSQ clients and of the HTTP clients. */
export async function startSingleNode(site: Site, options: SiteOptions): Promise<void> {
  const first = site.machines[0]!
  configureAlone(first, options)
  first.nsqd.start()
  const isReady = async (): Promise<boolean> => (await site.probe(first, '/ready', 2_000)) === 200
  await until('the single node is ready', isReady, RECOVERY)

  const send = async (method: string, path: string, body?: string): Promise<void> => {
    const { status, text } = await site.request(first, method, path, body)
    assert.equal(status, 200, `${path}: ${text}`)
  }
  await send('PUT', `/topic/settings?topic=${TOPIC}`, JSON.stringify(SETTINGS))
  for (const channel of CHANNELS)
    await send('POST', `/channel/create?topic=${TOPIC}&channel=${channel}`)
  await send('PUT', `/topic/settings?topic=${PARTITIONED_TOPIC}`, '{"dedupe_by":"id"}')
  await send('POST', `/topic/create?topic=${LOCAL_TOPIC}`)
  for (const topic of HTTP_TOPICS)
    await send('POST', `/channel/create?topic=${topic}&channel=${HTTP_CHANNEL}`)
}

/** Follows docs/upgrading.md, and then turns on what needs this release. It must repeat nothing. */
export async function upgrade(stage: Stage, options: SiteOptions, archive: Archive): Promise<void> {
  const first = stage.site.machines[0]!
  await restart(stage, first, () => {
    stage.upgradedMs = performance.now()
    configureAlone(first, options)
  })
  assert.equal(realpathSync(`/proc/${first.nsqd.pid}/exe`), realpathSync(archive.node))
  stage.application.upgrade()
  // This channel keeps every message until the cluster has grown.
  await stage.tsq('channel', 'set', TOPIC, 'discovery', 'alert_after=never')
  await addFilteredChannels(stage)
  await stage.untilRecovered()
}

export async function grow(stage: Stage, options: SiteOptions): Promise<void> {
  const { site, workload, application } = stage
  await join(stage, options)
  await spreadLocalTopic(stage)
  await stage.untilOkToStop()
  workload.publishAll()
  await stage.tsq('cluster', 'grow')

  for (const balancer of stage.balancers)
    for (const machine of site.machines.slice(1)) balancer.add(machine)
  for (const machine of site.machines.slice(1)) stage.httpClients.start(machine)
  stage.discoveryFromMs = performance.now()
  await workload.startDiscovery()
  await application.useCluster()
  for (const name of WORKERS) await deployWorker(stage, name)
  await stage.untilRecovered()
  await stage.tsq('channel', 'unset', TOPIC, 'discovery', 'alert_after')

  for (const topic of [TOPIC, PARTITIONED_TOPIC])
    await stage.tsq('topic', 'set', '--max-pause=20s', topic, 'partitions=6')
  await stage.untilRecovered()
}

/** Steps 2 and 3 of the guide, which allows the restart to repeat running jobs. */
async function join(stage: Stage, options: SiteOptions): Promise<void> {
  const { machines } = stage.site
  const [first, ...added] = machines as [Machine, ...Machine[]]
  for (const machine of machines) {
    configure(machine, options)
    installClock(machine)
    machine.nats.start()
  }
  stage.isCluster = true
  for (const machine of machines) await stage.untilNatsIsHealthy(machine)
  for (const { nsqd } of added) nsqd.start()
  for (const machine of added) await stage.untilReady(machine)
  await asFault(stage, {}, () => restart(stage, first))
}

/** Creates the local topic on the new machines too, and checks that no node replicates it. */
async function spreadLocalTopic(stage: Stage): Promise<void> {
  await stage.tsq('topic', 'create', LOCAL_TOPIC)
  await stage.tsq('channel', 'create', LOCAL_TOPIC, HTTP_CHANNEL)
  for (const machine of stage.site.machines) {
    const { text } = await stage.site.request(machine, 'GET', '/stats?format=json')
    const { replication } = JSON.parse(text) as { replication: { replicated_topics?: string } }
    assert.equal(replication.replicated_topics, REPLICATED_TOPICS.join(','))
  }
}

/** The NSQ clients stay on the first machine until it disconnects them. */
export async function spreadClients(stage: Stage): Promise<void> {
  await restart(stage, stage.site.machines[0]!)
  await stage.untilRecovered()
}
