// Follows "Going back" on the pages in docs/releases, and shows that the older release needs those steps.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { gzipSync } from 'node:zlib'

import { type DaemonProcess, NatsCluster, TempFolder } from '@tsq/testing'

import { startNode, untilLeading } from '../compatibility/partitions.ts'
import { checkFeedsPosts, writeFeedsIntents } from '../compatibility/parts/feeds-intents.ts'
import { addJobs, assertJobs, growTopic } from '../compatibility/parts/grown.ts'
import { billingOf, finishNext } from '../compatibility/parts/http-consumer.ts'
import { writeInterruptions } from '../compatibility/parts/interruptions.ts'
import { writeRemovals } from '../compatibility/parts/removals.ts'
import {
  CLUSTER_WAIT,
  commandOf,
  createChannel,
  drain,
  getJson,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from '../compatibility/scenario.ts'
import { natsProgram } from '../replication/nats-program.ts'

/** Newest first. */
export const TARGETS = ['0.7.0', '0.6.0', '0.5.0', '0.4.0']
const RELEASE_PAGES = path.join(THIS_CHECKOUT, 'docs/releases')
const SECTIONS = readdirSync(RELEASE_PAGES).flatMap((page) =>
  readFileSync(path.join(RELEASE_PAGES, page), 'utf8').split(/^## /m),
)
const NEW_FILES = ['.tsq-warnings', '.tsq-clock']
const SCHEDULE = '[[schedules]]\nname = "a"\ntopic = "t"\nbody = "b"\nevery = "1h"\n'
const SETTINGS_OF_0_5 = {
  priorities: 'yes',
  message_retries: 'yes',
  hold_until: '2100-01-01T00:00:00Z',
  rate_scope: 'cluster',
  rate_nodes: 1,
  max_dead: 5,
  keep_dead_for: '1d',
  protected: 'yes',
}

/** What keeps a release from starting. The guide and the error must both have the name. */
interface Obstacle {
  readonly target: string
  readonly name: string
  readonly command?: 'feeds'
  readonly flag?: string
  readonly rule?: string
  /** A line of a schedule in the configuration file. */
  readonly schedule?: string
}

const OBSTACLES: readonly Obstacle[] = [
  { target: '0.7.0', name: 'id', schedule: 'id = "poll"' },
  { target: '0.7.0', name: 'max_run_time', schedule: 'max_run_time = "5m"' },
  { target: '0.6.0', name: 'alert_after', rule: 'alert_after = "5m"' },
  { target: '0.5.0', name: 'keep_finished', rule: 'keep_finished = "7d"' },
  { target: '0.5.0', name: 'PT1M30S', flag: '--msg-timeout=PT1M30S' },
  {
    target: '0.5.0',
    name: 'adopt-store',
    command: 'feeds',
    flag: '--adopt-store=0123456789abcdef',
  },
  { target: '0.4.0', name: 'http-auth-tombstones', flag: '--http-auth-tombstones' },
  { target: '0.4.0', name: 'auto-create-topics', flag: '--auto-create-topics=false' },
  { target: '0.4.0', name: 'protected', rule: 'protected = true' },
  { target: '0.4.0', name: '10/5s', rule: 'rate = "10/5s"' },
  { target: '0.4.0', name: 'strict', command: 'feeds', flag: '--permissions=strict' },
]

function isBefore(target: string, release: string): boolean {
  return TARGETS.indexOf(target) > TARGETS.indexOf(release)
}

/** The guide's text for all releases down to this one. */
function stepsTo(target: string): string {
  assert.ok(TARGETS.includes(target), `${target} is not a target`)
  const sections = TARGETS.filter((release) => !isBefore(release, target)).map((release) => {
    const section = SECTIONS.find((text) => text.startsWith(`Going back to ${release}\n`))
    assert.ok(section !== undefined, `no page in docs/releases has the way back to ${release}`)
    return section
  })
  return sections.join('')
}

async function rateOf(nsqd: DaemonProcess, topic: string): Promise<unknown> {
  const url = `/topic/settings?${billingOf(topic)}`
  return (await getJson<{ settings: { rate: unknown } }>(nsqd, url)).settings.rate
}

/** Uses the newer features, runs the guide's commands, and starts the older nsqd on the data path. */
export async function goBack(older: string, target: string): Promise<void> {
  using folder = new TempFolder('going-back')
  await writeRemovals(THIS_CHECKOUT, folder.path)
  await writeInterruptions(THIS_CHECKOUT, folder.path)
  await using newer = await startNsqd(THIS_CHECKOUT, folder.path)
  for (const topic of ['orders', 'unprepared']) {
    await createChannel(newer, topic, 'billing')
    await setSettings(newer, billingOf(topic), { rate: '10/5s', keep_finished: '7d', ttl: 'PT1H' })
    await post(newer, `/mpub?topic=${topic}`, 'finished\nwaiting')
  }
  await setSettings(newer, billingOf('orders'), { alert_after: '5m' })
  await finishNext(newer, 'orders')
  await setSettings(newer, 'topic=unprepared', SETTINGS_OF_0_5)
  for (const [, command] of stepsTo(target).matchAll(/^ *tsq (.*)$/gm))
    tsq(THIS_CHECKOUT, [...command!.split(' '), `--nsqd-http-address=${newer.httpAddress}`])
  await newer.stop()

  await using nsqd = await startNsqd(older, folder.path)
  assert.equal(/orders\S+_finished/.test(await nsqd.get('/stats')), !isBefore(target, '0.6.0'))
  assert.match(await nsqd.get(`/topic/settings?${billingOf('orders')}`), /"ttl":"1h"/)
  assert.deepEqual(await drain(nsqd, 'orders', 'billing'), ['waiting'])
  assert.deepEqual(await drain(nsqd, 'interrupted', 'billing'), ['suspect'])
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing', 2), ['kept', 'successor'])
  assert.equal(await rateOf(nsqd, 'orders'), target === '0.4.0' ? 2 : '10/5s')
  if (target !== '0.4.0' || older === THIS_CHECKOUT) return
  const probes = ['delivering', 'live'].map(
    async (probe) => (await fetch(`http://${nsqd.httpAddress}/${probe}`)).status,
  )
  assert.deepEqual(await Promise.all(probes), [404, 200])
  // Without the steps, neither the rate nor the hold applies.
  assert.equal(await rateOf(nsqd, 'unprepared'), 0)
  assert.deepEqual(await drain(nsqd, 'unprepared', 'billing'), ['finished', 'waiting'])
  for (const name of Object.keys(SETTINGS_OF_0_5)) assert.ok(stepsTo(target).includes(name), name)
}

/** A single node joins NATS and moves a queue into a partition. The guide asks only for a graceful stop. */
export async function goBackAfterGrowing(older: string): Promise<void> {
  using folder = new TempFolder('going-back')
  mkdirSync(folder.at('node'))
  await using single = await startNsqd(older, folder.at('node'))
  await addJobs(single, 'jobs')
  await single.stop()

  await using nats = await NatsCluster.start(await natsProgram())
  await using newer = await startNode(THIS_CHECKOUT, folder.path, nats)
  await growTopic(newer, 'jobs')
  await newer.stop()

  await using nsqd = await startNode(older, folder.path, nats)
  await untilLeading(nsqd, 'jobs', 1)
  await assertJobs(nsqd, 'jobs')
}

export function checkObstacles(older: string, target: string): void {
  using folder = new TempFolder('going-back')
  for (const { name, command = 'nsqd', flag, rule, schedule } of OBSTACLES.filter(
    (one) => one.target === target,
  )) {
    assert.ok(stepsTo(target).includes(name), `the guide does not name ${name}`)
    if (rule !== undefined)
      writeFileSync(folder.at('nsqd.cfg'), `[[topics]]\nmatch = "*"\n${rule}\n`)
    if (schedule !== undefined) writeFileSync(folder.at('nsqd.cfg'), `${SCHEDULE}${schedule}\n`)
    const args = [
      commandOf(older),
      command,
      `--data-path=${folder.path}`,
      '--http-address=127.0.0.1:0',
      command === 'nsqd'
        ? '--tcp-address=127.0.0.1:0'
        : `--nsqd-tcp-address=${folder.at('none.sock')}`,
      flag ?? `--config=${folder.at('nsqd.cfg')}`,
    ]
    const { status, stderr } = spawnSync(process.execPath, args, {
      encoding: 'utf8',
      timeout: CLUSTER_WAIT.timeoutMs,
    })
    assert.ok(status !== null && status > 0, `${target} starts with ${name}`)
    // The usage follows the error.
    const error = stderr.split(/^usage/im)[0]!
    assert.ok(error.includes(name), error)
  }
}

/** The older release restores a newer backup, once the newer files are out of its way. */
export async function restoreWithOlder(older: string, target: string): Promise<void> {
  using folder = new TempFolder('going-back')
  const [data, backup] = [folder.at('data'), folder.at('node.tsqbackup')]
  mkdirSync(data)
  await using newer = await startNsqd(THIS_CHECKOUT, data)
  // The ignored parameter causes a warning, and so its file.
  await post(newer, '/pub?topic=orders&delay=5', 'saved')
  await newer.stop()
  tsq(THIS_CHECKOUT, ['backup', data, backup])
  rmSync(path.join(data, 'topics'), { recursive: true })
  if (isBefore(target, '0.6.0')) {
    assert.throws(() => tsq(older, ['restore', backup, data]), /not empty/)
    for (const file of NEW_FILES) {
      assert.ok(stepsTo(target).includes(file), file)
      rmSync(path.join(data, file), { force: true })
    }
  }
  tsq(older, ['restore', backup, data])
  await using nsqd = await startNsqd(older, data)
  assert.deepEqual(await drain(nsqd, 'orders', 'billing'), ['saved'])
}

/** The older `tsq cluster init` rewrites the machines' files, and keeps their keys. It contacts no machine. */
export function regenerateCluster(older: string, target: string): void {
  using folder = new TempFolder('going-back')
  const read = (file: string): string => readFileSync(folder.at(file), 'utf8')
  writeFileSync(folder.at('empty.tgz'), gzipSync(''))
  const init = ['cluster', 'init', `--dir=${folder.path}`, `--package=${folder.at('empty.tgz')}`]
  tsq(THIS_CHECKOUT, [...init, '--disk=100GB', '192.0.2.1', '192.0.2.2', '192.0.2.3'])
  const key = read('machines/192.0.2.1/host.key')
  tsq(older, init)
  assert.equal(read('machines/192.0.2.1/host.key'), key)
  assert.equal(
    read('machines/192.0.2.1/nsqd.cfg').includes('http_auth_tombstones'),
    target !== '0.4.0',
  )
  // 0.4.0 does not write this file.
  if (target !== '0.4.0')
    assert.equal(/bind :4[12]52/.test(read('haproxy.cfg')), !isBefore(target, '0.6.0'))
}

/** The store and the queued work of feeds need no step. */
export async function rollBackFeeds(older: string): Promise<void> {
  using folder = new TempFolder('going-back')
  await writeFeedsIntents(THIS_CHECKOUT, folder.path)
  await checkFeedsPosts(older, folder.path)
}
