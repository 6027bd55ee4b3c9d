// Lets a release write the data that stored-data.ts opens. Run it once per release, and never change the result:
//
//   node e2e/dist/compatibility/write-fixture.js <built checkout of the release> <name of the fixture> [part...]
//
// Name parts to add a further fixture for a release whose first one lacks them.
// Dead letters and owner records contain the host name. On Linux, set a neutral one in `unshare --uts` first.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { TestPostgres } from '@tsq/testing/postgres'
import { TempFolder, until } from '@tsq/testing'

import { natsProgram } from '../replication/nats-program.ts'
import { archiveOf, packFixture } from './archives/fixture.ts'
import { writeCluster } from './cluster.ts'
import { writePartitions } from './partitions.ts'
import { writeChanges } from './parts/changes.ts'
import { writeCheckpoints } from './parts/checkpoints.ts'
import { writeChildren } from './parts/children.ts'
import { writeConfiguration } from './parts/configuration.ts'
import { writeConfirmations } from './parts/confirmations.ts'
import { writeDefaultIds } from './parts/default-ids.ts'
import { writeDeletedChannels } from './parts/deleted-channels.ts'
import { writeDelivery } from './parts/delivery.ts'
import { writeDiskFaults } from './parts/disk-faults.ts'
import { writeDrained } from './parts/drained.ts'
import { writeFallbackIds } from './parts/fallback-ids.ts'
import { writeFeedsIntents } from './parts/feeds-intents.ts'
import { writeFeedsMigration } from './parts/feeds-migration.ts'
import { writeFilters } from './parts/filters.ts'
import { writeFingerprints } from './parts/fingerprints.ts'
import { writeFinished } from './parts/finished.ts'
import { writeFreedIds } from './parts/freed-ids.ts'
import { writeGrown } from './parts/grown.ts'
import { writeHomes } from './parts/homes.ts'
import { writeHttpRecordings } from './parts/http-recordings.ts'
import { writeImpliedSettings } from './parts/implied-settings.ts'
import { writeImported } from './parts/imported.ts'
import { writeInterruptions } from './parts/interruptions.ts'
import { writeJobOptions } from './parts/job-options.ts'
import { writeJobs } from './parts/jobs.ts'
import { writeJoinedNumbers } from './parts/joined-numbers.ts'
import { writeLargeChannels } from './parts/large-channels.ts'
import { writeLeases } from './parts/leases.ts'
import { writeMachines } from './parts/machines.ts'
import { writeNodeState } from './parts/node-state.ts'
import { writeOutboxJobs } from './parts/outbox-jobs.ts'
import { writeOutboxOptions } from './parts/outbox-options.ts'
import { writeOutbox } from './parts/outbox.ts'
import { writePadding } from './parts/padding.ts'
import { writeQueueSchedules } from './parts/queue-schedules.ts'
import { writeResults } from './parts/results.ts'
import { writeRemovals } from './parts/removals.ts'
import { writeReplayState } from './parts/replay-state.ts'
import { writeReplicatedConfirmations } from './parts/replicated-confirmations.ts'
import { writeReplicatedJobs } from './parts/replicated-jobs.ts'
import { writeScheduleIds } from './parts/schedule-ids.ts'
import { writeScheduleRuns } from './parts/schedule-runs.ts'
import { writeSchedules } from './parts/schedules.ts'
import { writeSharedNames } from './parts/shared-names.ts'
import { writeSparedChannels } from './parts/spared-channels.ts'
import { writeSplitSegments } from './parts/split-segments.ts'
import { writeStranded } from './parts/stranded.ts'
import { writeTenants } from './parts/tenants.ts'
import { writeTopicState } from './parts/topic-state.ts'
import {
  createChannel,
  DEAD_ORDERS,
  DEFERRED_IDS,
  handle,
  ORDERS,
  post,
  readFeed,
  RECORDED,
  SETTINGS,
  startFeeds,
  startNsqd,
  TEN_YEARS_MS,
  tsq,
} from './scenario.ts'

const [release = '', name = '', ...chosen] = process.argv.slice(2)
assert.ok(name !== '', 'usage: write-fixture.js <checkout> <name> [part...]')
assert.ok(!existsSync(archiveOf(name)), `the fixture ${name} exists, and never changes`)
using work = new TempFolder('fixture')
/** The first release had only the log. */
const hasFeeds = ['companions/feeds', 'packages/feeds'].some((one) =>
  existsSync(path.join(release, one)),
)
/** Whether it is later than 0.3.0. */
const hasClusterPackage = existsSync(path.join(release, 'packages/cluster'))
/** Compaction, backups and format 2 of feeds came in the same release as partitions. */
const hasPartitions =
  hasClusterPackage || existsSync(path.join(release, 'packages/nsqd/src/cluster'))
/** Whether it is 0.2.0 or later. */
const hasSchedules = existsSync(path.join(release, 'packages/nsqd/src/schedules'))
/** Whether it is later than 0.2.0. */
const hasClusterBackups =
  hasClusterPackage || existsSync(path.join(release, 'packages/nsqd/src/cluster-backup'))
/** Whether it is later than 0.4.0. */
const hasLeases = existsSync(path.join(release, 'packages/broker/src/channel/leases'))
/** Whether it is later than 0.5.0. */
const hasRecords = existsSync(path.join(release, 'packages/broker/src/finished'))
/** Whether it is later than 0.6.0. */
const hasFilters = existsSync(path.join(release, 'packages/broker/src/channel/filter'))
/** Whether it is later than 0.7.0. */
const hasSharedNames = existsSync(path.join(release, 'packages/nsqd/src/shared-topics'))
/** Whether it is 0.9.0 or earlier. */
const hasNodeStreams = !existsSync(path.join(release, 'packages/cluster/src/partitions/homes'))

function folder(part: string): string {
  mkdirSync(work.at(part), { recursive: true })
  return work.at(part)
}

/** Segments, indexes, checkpoints and topic.json, after a graceful shutdown and then a kill. */
async function writeLog(): Promise<void> {
  await using first = await startNsqd(release, folder('log'))
  await createChannel(first, 'Orders', 'billing')
  await createChannel(first, 'Orders', 'paused')
  await post(first, '/channel/pause?topic=Orders&channel=paused')
  for (const body of ORDERS.slice(0, 20)) await post(first, '/pub?topic=Orders', body)
  await handle(first, 'Orders', 20, (message, id) => {
    if (id === 3) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  await post(first, '/mpub?topic=Orders', ORDERS.slice(20, 30).join('\n'))
  await post(first, `/pub?topic=Orders&defer=${TEN_YEARS_MS}`, 'deferred')
  await post(first, '/pub?topic=unread', 'without a channel')
  await first.stop()
  await using killed = await startNsqd(release, folder('log'))
  await post(killed, '/mpub?topic=Orders', ORDERS.slice(30).join('\n'))
}

/** settings.json, headers, history and a dead letter. */
async function writeSettings(): Promise<void> {
  await using nsqd = await startNsqd(release, folder('settings'))
  await createChannel(nsqd, 'invoices', 'billing')
  assert.equal(
    (await nsqd.put('/topic/settings?topic=invoices', JSON.stringify(SETTINGS))).status,
    200,
  )
  assert.equal(
    (await nsqd.put('/topic/settings?topic=invoices&channel=billing', '{"rate":5000}')).status,
    200,
  )
  for (const body of ORDERS) await post(nsqd, '/pub?topic=invoices&key=ann', body)
  await handle(nsqd, 'invoices', ORDERS.length, (message, id) => {
    if (id === 7) message.requeue(0, { backoff: false })
  })
  await nsqd.stop()
}

/** Segments from which compaction has removed all but the deferred messages, and dead letters whose originals are gone. */
async function writeCompacted(): Promise<void> {
  await using nsqd = await startNsqd(release, folder('compacted'))
  await createChannel(nsqd, 'orders', 'billing')
  for (const body of ORDERS) await post(nsqd, '/pub?topic=orders', body)
  await handle(nsqd, 'orders', ORDERS.length, (message, id) => {
    if (DEFERRED_IDS.includes(id)) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  assert.equal((await nsqd.put('/topic/settings?topic=orders', '{"max_attempts":1}')).status, 200)
  for (const body of DEAD_ORDERS) await post(nsqd, '/pub?topic=orders', body)
  await handle(nsqd, 'orders', DEAD_ORDERS.length, (message) =>
    message.requeue(0, { backoff: false }),
  )
  const topic = work.at('compacted/topics/orders')
  const logBytes = (): number =>
    readdirSync(topic)
      .filter((file) => file.endsWith('.log'))
      .reduce(
        (sum, file) =>
          sum + (statSync(path.join(topic, file), { throwIfNoEntry: false })?.size ?? 0),
        0,
      )
  await until('the log is compacted', () => logBytes() < 1_500, { timeoutMs: 60_000 })
  await post(nsqd, '/pub?topic=orders', 'waiting')
  await nsqd.stop()
}

/** A store, and a queue that still holds fan-out jobs and a command. */
async function writeFeeds(dataPath: string, store: string): Promise<void> {
  await using nsqd = await startNsqd(release, dataPath)
  await using feeds = await startFeeds(release, nsqd, store)
  const send = (url: string, body: object): Promise<void> =>
    post(feeds, `/api/v1.0/${url}`, JSON.stringify(body))
  const add = (object: string, more = {}): Promise<void> =>
    send('feed/user/ann/', { actor: 'ann', verb: 'post', object, ...more })
  const identity = { foreign_id: 'post:1', time: '2026-01-01T00:00:00' }
  await send('feed/timeline/bob/following/', { target: 'user:ann' })
  await add('stored', { ...identity, to: ['notification:bob'] })
  await send('activity/', { changes: [{ ...identity, set: { likes: 3 } }] })
  for (const feed of ['timeline/bob/', 'notification/bob/?mark_seen=true']) {
    await until(`${feed} has the post`, async () => (await readFeed(feeds, feed)).length === 1)
  }
  if (hasPartitions) {
    const [activity] = await readFeed(feeds, 'user/ann/')
    const comment = {
      id: '00000000-0000-4000-8000-000000000001',
      kind: 'comment',
      user_id: 'bob',
      data: { text: 'nice' },
    }
    await send('user/', { id: 'ann', data: { name: 'Ann' } })
    await send('collections/photos/', { id: '1', data: { title: 'Sea' } })
    await send('reaction/', { ...comment, activity_id: activity!['id'] })
    await send('reaction/', { kind: 'like', user_id: 'ann', parent: comment.id })
  }
  await post(nsqd, '/topic/pause?topic=feeds.fanout.high')
  await post(nsqd, '/topic/pause?topic=feeds.fanout.low')
  await add('queued job')
  await post(nsqd, '/topic/pause?topic=feeds.activities')
  // With PostgreSQL, newer releases wait for the command to be applied and then report that it is only queued.
  await add('queued command').catch((error: Error) =>
    assert.match(error.message, /503 .*the change is queued/),
  )
  // Newer releases run a command's high-priority jobs at once, and queue only the others.
  assert.equal((await readFeed(feeds, 'timeline/bob/')).length, hasPartitions ? 2 : 1)
  await feeds.stop()
  for (const topic of ['activities', 'fanout.high', 'fanout.low'])
    await post(nsqd, `/topic/unpause?topic=feeds.${topic}`)
  await nsqd.stop()
}

function writeRecording(into: string): void {
  const lines = RECORDED.map((publish) => JSON.stringify(publish)).join('\n')
  tsq(release, ['recording', 'cut', `--output=${into}/traffic.tsqrec`, '-'], lines)
}

async function writeFeedsInPostgres(into: string): Promise<void> {
  await using postgres = await TestPostgres.start()
  await writeFeeds(into, `--postgres-url=${postgres.url}`)
  writeFileSync(path.join(into, 'dump.sql'), execFileSync('pg_dump', ['--no-owner', postgres.url]))
}

function writeBackups(into: string): void {
  const later = [...(hasSchedules ? ['schedules'] : []), ...(hasLeases ? ['job-options'] : [])]
  for (const part of ['log', 'settings', ...later]) {
    tsq(release, ['backup', work.at(part), path.join(into, `${part}.tsqbackup`)])
  }
}

/** By part, in the order of writing: whether the release can write it, and how. */
const WRITERS: Record<string, [boolean, (into: string) => Promise<void> | void]> = {
  log: [true, writeLog],
  settings: [hasFeeds, writeSettings],
  recording: [hasFeeds, writeRecording],
  'feeds-level': [hasFeeds, (into) => writeFeeds(into, `--data-path=${into}`)],
  'feeds-postgres': [hasFeeds, writeFeedsInPostgres],
  compacted: [hasPartitions, writeCompacted],
  partitions: [
    hasPartitions,
    async (into) => writePartitions(release, into, await natsProgram(), hasSchedules),
  ],
  'large-channels': [hasSchedules, (into) => writeLargeChannels(release, into)],
  schedules: [hasSchedules, (into) => writeSchedules(release, into)],
  'job-options': [hasLeases, (into) => writeJobOptions(release, into)],
  backup: [hasPartitions, writeBackups],
  delivery: [hasSchedules, (into) => writeDelivery(release, into)],
  configuration: [hasSchedules, (into) => writeConfiguration(release, into)],
  'http-recordings': [hasSchedules, (into) => writeHttpRecordings(release, into)],
  outbox: [hasSchedules, (into) => writeOutbox(release, into)],
  checkpoints: [hasSchedules, (into) => writeCheckpoints(release, into)],
  'schedule-runs': [hasSchedules, (into) => writeScheduleRuns(release, into)],
  'replay-state': [hasSchedules, (into) => writeReplayState(release, into)],
  cluster: [
    hasSchedules,
    async (into) =>
      writeCluster(release, into, await natsProgram(), { hasClusterBackups, hasNodeStreams }),
  ],
  tenants: [hasClusterBackups, (into) => writeTenants(release, into)],
  padding: [hasClusterBackups, (into) => writePadding(release, into)],
  fingerprints: [hasClusterBackups, (into) => writeFingerprints(release, into)],
  jobs: [hasClusterPackage, (into) => writeJobs(release, into)],
  'outbox-jobs': [hasClusterPackage, (into) => writeOutboxJobs(release, into)],
  'split-segments': [hasClusterPackage, (into) => writeSplitSegments(release, into)],
  machines: [hasClusterPackage, (into) => writeMachines(release, into, hasSharedNames)],
  stranded: [hasClusterPackage, async (into) => writeStranded(release, into, await natsProgram())],
  'deleted-channels': [
    existsSync(path.join(release, 'packages/broker/src/storage/deleted-channels.ts')),
    (into) => writeDeletedChannels(release, into),
  ],
  'disk-faults': [hasLeases, (into) => writeDiskFaults(release, into)],
  'feeds-migration': [hasLeases, (into) => writeFeedsMigration(release, into)],
  'freed-ids': [hasLeases, (into) => writeFreedIds(release, into)],
  leases: [hasLeases, (into) => writeLeases(release, into)],
  'outbox-options': [hasLeases, (into) => writeOutboxOptions(release, into)],
  'topic-state': [hasLeases, (into) => writeTopicState(release, into)],
  'replicated-jobs': [
    hasLeases,
    async (into) => writeReplicatedJobs(release, into, await natsProgram()),
  ],
  'feeds-intents': [hasRecords, (into) => writeFeedsIntents(release, into)],
  finished: [hasRecords, (into) => writeFinished(release, into)],
  imported: [hasRecords, (into) => writeImported(release, into)],
  interruptions: [hasRecords, (into) => writeInterruptions(release, into)],
  'node-state': [hasRecords, (into) => writeNodeState(release, into)],
  filters: [hasFilters, (into) => writeFilters(release, into)],
  removals: [hasFilters, (into) => writeRemovals(release, into)],
  grown: [
    hasFilters && hasNodeStreams,
    async (into) => writeGrown(release, into, await natsProgram()),
  ],
  'implied-settings': [
    hasFilters,
    async (into) => writeImpliedSettings(release, into, await natsProgram()),
  ],
  confirmations: [hasSharedNames, (into) => writeConfirmations(release, into)],
  children: [
    existsSync(path.join(release, 'packages/broker/src/log/parents.ts')),
    (into) => writeChildren(release, into),
  ],
  'fallback-ids': [hasSharedNames, (into) => writeFallbackIds(release, into)],
  'schedule-ids': [hasSharedNames, (into) => writeScheduleIds(release, into)],
  'shared-names': [hasSharedNames, (into) => writeSharedNames(release, into)],
  'spared-channels': [hasSharedNames, (into) => writeSparedChannels(release, into)],
  homes: [!hasNodeStreams, async (into) => writeHomes(release, into, await natsProgram())],
  drained: [
    hasSharedNames && hasNodeStreams,
    async (into) => writeDrained(release, into, await natsProgram()),
  ],
  'joined-numbers': [
    hasSharedNames,
    async (into) => writeJoinedNumbers(release, into, await natsProgram()),
  ],
  'replicated-confirmations': [
    hasSharedNames,
    async (into) => writeReplicatedConfirmations(release, into, await natsProgram()),
  ],
  'queue-schedules': [
    existsSync(path.join(release, 'packages/broker/src/schedules')),
    (into) => writeQueueSchedules(release, into),
  ],
  changes: [
    existsSync(path.join(release, 'packages/broker/src/dedupe/change-records.ts')),
    (into) => writeChanges(release, into),
  ],
  'default-ids': [
    existsSync(path.join(release, 'packages/protocol/src/batch-id.ts')),
    (into) => writeDefaultIds(release, into),
  ],
  results: [
    existsSync(path.join(release, 'packages/broker/src/topic/stopping.ts')),
    (into) => writeResults(release, into),
  ],
}

const possible = Object.keys(WRITERS).filter((part) => WRITERS[part]![0])
for (const part of chosen) {
  assert.ok(possible.includes(part), `${part} is not among the parts: ${possible.join(', ')}`)
}
for (const part of possible.filter((one) => chosen.length === 0 || chosen.includes(one))) {
  process.stdout.write(`writing ${part}\n`)
  await WRITERS[part]![1](folder(part))
}
packFixture(work.path, archiveOf(name))
