// Data that a release stored opens whole. write-fixture.ts shows how it was written; replication's formats have their
// fixture in packages/cluster/test/replication, and interop/replication opens the parts that need NATS.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { type DaemonProcess, TempFolder, until } from '@tsq/testing'

import { readFixtures } from './archives/fixture.ts'
import { checkChanges } from './parts/changes.ts'
import { checkCheckpoints } from './parts/checkpoints.ts'
import { checkChildren } from './parts/children.ts'
import { checkConfiguration } from './parts/configuration.ts'
import { checkConfirmations } from './parts/confirmations.ts'
import { checkDefaultIds } from './parts/default-ids.ts'
import { checkDeletedChannels } from './parts/deleted-channels.ts'
import { checkDelivery } from './parts/delivery.ts'
import { checkDiskFaults } from './parts/disk-faults.ts'
import { checkFallbackIds } from './parts/fallback-ids.ts'
import { checkFeedsIntents } from './parts/feeds-intents.ts'
import { checkFeedsMigration } from './parts/feeds-migration.ts'
import { checkFilters } from './parts/filters.ts'
import { checkFingerprints } from './parts/fingerprints.ts'
import { checkFinished } from './parts/finished.ts'
import { checkFreedIds } from './parts/freed-ids.ts'
import { checkHttpRecordings } from './parts/http-recordings.ts'
import { checkImported } from './parts/imported.ts'
import { checkInterruptions } from './parts/interruptions.ts'
import { checkJobOptions } from './parts/job-options.ts'
import { checkJobs } from './parts/jobs.ts'
import { checkLargeChannels } from './parts/large-channels.ts'
import { checkLeases } from './parts/leases.ts'
import { checkMachines } from './parts/machines.ts'
import { checkNodeState } from './parts/node-state.ts'
import { checkOutboxJobs } from './parts/outbox-jobs.ts'
import { checkOutboxOptions } from './parts/outbox-options.ts'
import { checkOutbox } from './parts/outbox.ts'
import { checkPadding } from './parts/padding.ts'
import { checkQueueSchedules } from './parts/queue-schedules.ts'
import { checkResults } from './parts/results.ts'
import { checkRemovals } from './parts/removals.ts'
import { checkReplayState } from './parts/replay-state.ts'
import { checkScheduleIds } from './parts/schedule-ids.ts'
import { checkScheduleRuns } from './parts/schedule-runs.ts'
import { checkSchedules } from './parts/schedules.ts'
import { checkSharedNames } from './parts/shared-names.ts'
import { checkSparedChannels } from './parts/spared-channels.ts'
import { checkSplitSegments } from './parts/split-segments.ts'
import { checkTenants } from './parts/tenants.ts'
import { checkTopicState } from './parts/topic-state.ts'
import {
  channelStats,
  DEAD_ORDERS,
  DEFERRED_IDS,
  deferredBodies,
  drain,
  ORDERS,
  post,
  readFeed,
  RECORDED,
  SETTINGS,
  startFeeds,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from './scenario.ts'

const FEEDS_FORMAT_1 = '9684ef57'
const NEED_NATS = [
  'partitions',
  'cluster',
  'stranded',
  'replicated-jobs',
  'grown',
  'homes',
  'implied-settings',
  'drained',
  'joined-numbers',
  'replicated-confirmations',
]
const NEED_POSTGRES = [
  'feeds-postgres',
  'outbox',
  'outbox-jobs',
  'outbox-options',
  'feeds-migration',
]

async function checkFeeds(dataPath: string, store: string, release: string) {
  await using nsqd = await startNsqd(THIS_CHECKOUT, dataPath)
  await using feeds = await startFeeds(THIS_CHECKOUT, nsqd, store)
  await until(
    'the queue is processed',
    async () => (await readFeed(feeds, 'timeline/bob/')).length === 3,
  )
  for (const feed of ['user/ann/', 'timeline/bob/']) {
    assert.deepEqual(
      (await readFeed(feeds, feed)).map(({ object, likes }) => [object, likes]),
      [
        ['queued command', undefined],
        ['queued job', undefined],
        ['stored', 3],
      ],
    )
  }
  const groups = await readFeed(feeds, 'notification/bob/')
  assert.deepEqual(
    groups.map((group) => [group['activity_count'], group['is_seen'], group['is_read']]),
    [[1, true, false]],
  )
  // These two read indexes, which a store of format 1 gets when it is upgraded.
  const followers = await readFeed(feeds, 'user/ann/followers/')
  assert.deepEqual(
    followers.map((follow) => follow['feed_id']),
    ['timeline:bob'],
  )
  const exported = JSON.parse(await feeds.get('/api/v1.0/data_privacy/export_ids/ann'))
  assert.equal(exported.export.activity_ids.length, 3)
  if (release !== FEEDS_FORMAT_1) await checkRecords(feeds)
}

/** What format 2 added. */
async function checkRecords(feeds: DaemonProcess) {
  const get = async (url: string) => JSON.parse(await feeds.get(`/api/v1.0/${url}`))
  assert.deepEqual((await get('user/ann/')).data, { name: 'Ann' })
  assert.deepEqual((await get('collections/photos/1/')).data, { title: 'Sea' })
  const activity = (await get('enrich/feed/user/ann/?withReactionCounts=true')).results.at(-1)
  assert.deepEqual(activity.reaction_counts, { comment: 1 })
  const [comment, ...others] = (await get(`reaction/activity_id/${activity.id}/`)).results
  assert.deepEqual(
    [comment.user_id, comment.data, comment.children_counts, others],
    ['bob', { text: 'nice' }, { like: 1 }, []],
  )
  assert.equal((await get('reaction/user_id/ann/like/')).results[0].parent, comment.id)
}

async function checkLog(folder: string) {
  tsq(THIS_CHECKOUT, ['check', folder])
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  assert.deepEqual(await drain(nsqd, 'Orders', 'billing'), ORDERS.slice(20))
  assert.deepEqual(await deferredBodies(nsqd, 'Orders', 'billing'), [ORDERS[3], 'deferred'])
  assert.equal((await channelStats(nsqd, 'Orders', 'paused'))?.paused, true)
  await post(nsqd, '/channel/unpause?topic=Orders&channel=paused')
  assert.deepEqual(await drain(nsqd, 'Orders', 'paused'), ORDERS)
  assert.deepEqual(await drain(nsqd, 'unread', 'first'), ['without a channel'])
}

async function checkSettings(folder: string) {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  const channel = 'topic=invoices&channel=billing'
  assert.deepEqual(JSON.parse(await nsqd.get('/topic/settings?topic=invoices')).own, SETTINGS)
  assert.deepEqual(JSON.parse(await nsqd.get(`/topic/settings?${channel}`)).own, { rate: 5000 })
  await post(nsqd, `/channel/create?topic=invoices&channel=replay&from=beginning`)
  assert.deepEqual(
    await drain(nsqd, 'invoices', 'replay'),
    ORDERS.map((body) => `ann${body}`),
  )
  await post(nsqd, `/dead/return?${channel}`)
  assert.deepEqual(await drain(nsqd, 'invoices', 'billing'), [`ann${ORDERS[7]}`])
}

const CHECKS: Record<string, (folder: string, release: string) => Promise<void> | void> = {
  log: checkLog,
  settings: checkSettings,
  'queue-schedules': checkQueueSchedules,
  changes: checkChanges,
  checkpoints: checkCheckpoints,
  configuration: checkConfiguration,
  confirmations: checkConfirmations,
  'default-ids': checkDefaultIds,
  'deleted-channels': checkDeletedChannels,
  delivery: checkDelivery,
  'disk-faults': checkDiskFaults,
  'fallback-ids': checkFallbackIds,
  'feeds-intents': checkFeedsIntents,
  'feeds-migration': checkFeedsMigration,
  filters: checkFilters,
  fingerprints: checkFingerprints,
  finished: checkFinished,
  'freed-ids': checkFreedIds,
  'http-recordings': checkHttpRecordings,
  imported: checkImported,
  interruptions: checkInterruptions,
  'job-options': checkJobOptions,
  jobs: checkJobs,
  'large-channels': checkLargeChannels,
  leases: checkLeases,
  machines: checkMachines,
  'node-state': checkNodeState,
  outbox: checkOutbox,
  'outbox-jobs': checkOutboxJobs,
  'outbox-options': checkOutboxOptions,
  children: checkChildren,
  padding: checkPadding,
  removals: checkRemovals,
  'replay-state': checkReplayState,
  results: checkResults,
  'schedule-ids': checkScheduleIds,
  'schedule-runs': checkScheduleRuns,
  schedules: checkSchedules,
  'shared-names': checkSharedNames,
  'spared-channels': checkSparedChannels,
  'split-segments': checkSplitSegments,
  tenants: checkTenants,
  'topic-state': checkTopicState,

  async compacted(folder) {
    tsq(THIS_CHECKOUT, ['check', folder])
    await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
    assert.deepEqual(
      await deferredBodies(nsqd, 'orders', 'billing'),
      DEFERRED_IDS.map((id) => ORDERS[id]),
    )
    assert.deepEqual(await drain(nsqd, 'orders', 'billing'), ['waiting'])
    await post(nsqd, '/dead/return?topic=orders&channel=billing')
    assert.deepEqual(await drain(nsqd, 'orders', 'billing'), DEAD_ORDERS)
  },

  async backup(folder, release) {
    for (const part of readdirSync(folder).map((file) => path.basename(file, '.tsqbackup'))) {
      const restored = path.join(folder, part)
      tsq(THIS_CHECKOUT, ['restore', `${restored}.tsqbackup`, restored])
      await CHECKS[part]!(restored, release)
    }
  },

  recording(folder) {
    const lines = tsq(THIS_CHECKOUT, ['recording', 'cat', path.join(folder, 'traffic.tsqrec')])
      .trim()
      .split('\n')
    assert.equal(lines.length, RECORDED.length)
    for (const [i, line] of lines.entries())
      assert.deepEqual(JSON.parse(line), { ...JSON.parse(line), ...RECORDED[i] })
  },

  'feeds-level': (folder, release) => checkFeeds(folder, `--data-path=${folder}`, release),

  async 'feeds-postgres'(folder, release) {
    await using postgres = await TestPostgres.start()
    execFileSync('psql', ['--quiet', `--file=${path.join(folder, 'dump.sql')}`, postgres.url])
    await checkFeeds(folder, `--postgres-url=${postgres.url}`, release)
  },
}

/** Declares a test for the chosen fixtures of each part. */
export function testFixtures(chosen: 'oldest and newest' | 'in between'): void {
  const all = readFixtures()
  for (const part of new Set(all.flatMap(({ parts }) => parts))) {
    if (NEED_NATS.includes(part)) continue
    const fixtures = all.filter(({ parts }) => parts.includes(part))
    for (const [i, fixture] of fixtures.entries()) {
      const isBetween = i > 0 && i < fixtures.length - 1
      if (isBetween !== (chosen === 'in between')) continue
      const skip = NEED_POSTGRES.includes(part) && postgresMissing()
      test(`${part} of ${fixture.name} opens whole`, { skip }, async () => {
        using copy = new TempFolder('compatibility')
        fixture.unpack(part, copy.path)
        await CHECKS[part]!(copy.path, fixture.name)
      })
    }
  }
}
