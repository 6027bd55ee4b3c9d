// The fixture of a cluster whose only node was killed during a change of a partition count and a schedule's run.
//
// From the release with cluster backups on, it also has such a backup, an interrupted restore, and tombstones.json. While nodes
// had streams, it has one that replaces a lost one, and the data path of a restored node.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, NatsCluster, TempFolder, until } from '@tsq/testing'

import { lookupdFlag, startLookupd, untilRegistered } from './lookupd.ts'
import {
  deleteStream,
  lastMessage,
  lastOwnerRecord,
  loadStreams,
  saveStreams,
  streamsContain,
  untilNoNodeStream,
} from './nats-streams.ts'
import { createPartitioned, untilLeading } from './partitions.ts'
import {
  assertHalfRestored,
  assertKeyed,
  assertRestored,
  interruptRestore,
  natsFlag,
  publishKeyed,
  writeBackup,
} from './parts/cluster-backup.ts'
import { assertRunsOnce, interruptRun, KILL_POINTS } from './parts/schedule-runs.ts'
import {
  CLUSTER_WAIT,
  createChannel,
  drain,
  getJson,
  killBeforeWriting,
  post,
  range,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from './scenario.ts'

const BACKUP = 'cluster.tsqbackup'
const RESIZING = { topic: 'resizing', from: 1, to: 2 }
const HOUR_MS = 3_600_000

interface Traits {
  readonly hasClusterBackups: boolean
  readonly hasNodeStreams: boolean
}

function startNode(
  checkout: string,
  dataPath: string,
  nats: NatsCluster,
  flags: readonly string[] = [],
  nodeFlags: readonly string[] = [],
): Promise<DaemonProcess> {
  mkdirSync(dataPath, { recursive: true })
  const all = [
    '--broadcast-address=127.0.0.1',
    natsFlag(nats),
    `--replicate-monitor=${nats.monitors.join()}`,
    ...flags,
  ]
  return startNsqd(checkout, dataPath, all, nodeFlags)
}

async function resizeOf(nsqd: DaemonProcess): Promise<Record<string, number> | undefined> {
  const url = `/stats?format=json&topic=${RESIZING.topic}`
  return (await getJson<{ topics: { resize?: Record<string, number> }[] }>(nsqd, url)).topics[0]
    ?.resize
}

/** The unfinished messages keep the change waiting. */
async function beginResize(nsqd: DaemonProcess, nats: NatsCluster): Promise<void> {
  const { topic, from, to } = RESIZING
  const settings = { partitions: from, order_by: 'key' }
  await createPartitioned(nsqd, topic, settings)
  await publishKeyed(nsqd, topic, range(0, 8))
  // The kill ends this request.
  setSettings(nsqd, `topic=${topic}&max_pause=1h`, { partitions: to }).catch(() => undefined)
  const isPaused = async (): Promise<boolean> =>
    (await lastMessage(nats, 'TSQCATALOG', `tsq.catalog.${topic}`)).text.includes('"resize":{')
  await until('publishes are paused', isPaused, CLUSTER_WAIT)
}

async function assertResizeCompletes(nsqd: DaemonProcess): Promise<void> {
  const { topic, from, to } = RESIZING
  await untilLeading(nsqd, topic, from)
  const resize = (await resizeOf(nsqd)) ?? {}
  assert.deepEqual([resize['from'], resize['to']], [from, to])
  // The pause is counted from this node's start, whatever the date.
  const limitMs = resize['paused_ms']! + resize['left_ms']!
  assert.ok(Math.abs(limitMs - HOUR_MS) < 1_000, `a pause of ${limitMs} ms`)
  await assertKeyed(nsqd, topic, range(0, 8))
  await setSettings(nsqd, `topic=${topic}`, { partitions: to })
  await untilLeading(nsqd, topic, to)
  assert.equal(await resizeOf(nsqd), undefined)
  await publishKeyed(nsqd, topic, range(8, 16))
  await assertKeyed(nsqd, topic, range(8, 16))
}

/** A data path that was restored after the cluster had deleted its topic, and has not been started since. */
async function writeRestoredNode(
  release: string,
  nsqd: DaemonProcess,
  folder: string,
): Promise<void> {
  using scratch = new TempFolder('fixture')
  await createChannel(nsqd, 'mistake', 'billing')
  await post(nsqd, '/pub?topic=mistake', 'deleted by mistake')
  tsq(release, ['backup', path.join(folder, 'node'), scratch.at('node.tsqbackup')])
  await post(nsqd, '/topic/delete?topic=mistake&cluster=true')
  tsq(release, ['restore', scratch.at('node.tsqbackup'), path.join(folder, 'restored-node')])
}

async function checkRestoredNode(folder: string, nats: NatsCluster): Promise<void> {
  const dataPath = path.join(folder, 'restored-node')
  await using nsqd = await startNode(THIS_CHECKOUT, dataPath, nats, ['--node-id=2'])
  assert.deepEqual(await drain(nsqd, 'mistake', 'billing'), ['deleted by mistake'])
  assert.match(nsqd.output, /not applying the cluster's delete.*this node was restored since/)
}

/** Runs the node once before the run that is killed. Returns its tombstones.json, which only a graceful stop completes. */
async function writeEarlierRun(
  release: string,
  folder: string,
  nats: NatsCluster,
  hasNodeStreams: boolean,
): Promise<Buffer> {
  const dataPath = path.join(folder, 'node')
  await using lookupd = await startLookupd(release)
  await using nsqd = await startNode(release, dataPath, nats, [lookupdFlag(lookupd)])
  if (hasNodeStreams) await writeRestoredNode(release, nsqd, folder)
  await createPartitioned(nsqd, 'tombstoned', { partitions: 1 })
  await untilRegistered(lookupd, 'tombstoned')
  await post(lookupd, `/topic/tombstone?topic=tombstoned&node=${nsqd.httpAddress}`)
  await nsqd.stop()
  if (hasNodeStreams) await deleteStream(nats, (await lastOwnerRecord(nats)).stream)
  const tombstones = readFileSync(path.join(dataPath, 'tombstones.json'))
  assert.deepEqual(JSON.parse(tombstones.toString()), { topics: ['tombstoned'], complete: true })
  return tombstones
}

/** Without the file, both requests would be refused because the node has no record. */
async function assertTombstones(nsqd: DaemonProcess, lookupd: DaemonProcess): Promise<void> {
  const reasons = {
    tombstoned: /this node was tombstoned for it earlier/,
    [RESIZING.topic]: /this node has just started, and may have missed a tombstone/,
  }
  for (const [topic, reason] of Object.entries(reasons)) {
    await untilRegistered(lookupd, topic)
    assert.equal((await nsqd.post(`/topic/delete?topic=${topic}`)).status, 503)
    await until(`nsqd logs ${reason.source}`, () => reason.test(nsqd.output))
  }
}

export async function writeCluster(
  release: string,
  folder: string,
  natsServer: string,
  { hasClusterBackups, hasNodeStreams }: Traits,
): Promise<void> {
  const dataPath = path.join(folder, 'node')
  const backup = path.join(folder, BACKUP)
  if (hasClusterBackups) {
    using scratch = new TempFolder('fixture')
    await using lost = await NatsCluster.start(natsServer)
    await using node = await startNode(release, scratch.path, lost)
    await writeBackup(release, node, lost, backup)
  }
  await using nats = await NatsCluster.start(natsServer)
  const tombstones = hasClusterBackups
    ? await writeEarlierRun(release, folder, nats, hasNodeStreams)
    : undefined
  const killing = killBeforeWriting(KILL_POINTS.stored)
  await using nsqd = await startNode(release, dataPath, nats, [], [killing])
  await beginResize(nsqd, nats)
  await interruptRun(nsqd)
  if (tombstones !== undefined) {
    writeFileSync(path.join(dataPath, 'tombstones.json'), tombstones)
    await interruptRestore(release, nats, backup)
  }
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  const later = ['"isRestoring":true', '"restore":{', '"pauseMs"']
  if (hasNodeStreams) later.push('"replaces"')
  for (const text of ['"resize":{', '"run":{', '"marks"', ...(hasClusterBackups ? later : [])]) {
    assert.ok(streamsContain(file, text), `NATS has ${text}`)
  }
  if (hasClusterBackups) assertHalfRestored(file)
}

/** @param folder a copy of the fixture. */
export async function checkCluster(folder: string, natsServer: string): Promise<void> {
  const dataPath = path.join(folder, 'node')
  const backup = path.join(folder, BACKUP)
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  if (!existsSync(backup)) {
    await using nsqd = await startNode(THIS_CHECKOUT, dataPath, nats)
    await assertResizeCompletes(nsqd)
    await assertRunsOnce(nsqd)
    return
  }

  // It refuses a partitioned topic that the cluster has, unless that is from an unfinished restore of this backup.
  tsq(THIS_CHECKOUT, ['restore', natsFlag(nats), backup])
  await using lookupd = await startLookupd(THIS_CHECKOUT)
  await using nsqd = await startNode(THIS_CHECKOUT, dataPath, nats, [lookupdFlag(lookupd)])
  await assertTombstones(nsqd, lookupd)
  await assertResizeCompletes(nsqd)
  await assertRunsOnce(nsqd)
  await post(nsqd, '/schedule/delete?name=interrupted')
  await assertRestored(nsqd)
  await untilNoNodeStream(nats)
  if (existsSync(path.join(folder, 'restored-node'))) await checkRestoredNode(folder, nats)
}
