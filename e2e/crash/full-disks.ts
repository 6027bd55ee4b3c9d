// Fills real file systems, consumes with some messages failing, and publishes again. Requires root and xfsprogs.
//
// unshare --mount node e2e/dist/crash/full-disks.js [--only <pattern>]

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { Client, LoopDisk, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { fillUp } from './small-disk.ts'

const TOPIC = 'orders'
const CHANNEL = 'billing'
const KEYS = 199
const WAIT = { timeoutMs: 60_000 }
/** The ext4 volume is smaller than a segment. The other is about the smallest that XFS allows. */
const VOLUMES = [
  ['ext4', 64],
  ['xfs', 320],
] as const
const CHANNELS = { plain: {}, ordered: { order_by: 'json:/key' }, fair: { fair_by: 'json:/key' } }
/** Another program takes every byte that publishers have left. An nsqd with `--disk-reserve=0` leaves no ballast. */
const CAUSES = [
  'publishers',
  'another program',
  'another program and a restart',
  'an nsqd without a reserve',
] as const

const { values: given } = parseArgs({
  options: { only: { type: 'string', default: '' } },
})

async function publish(nsqd: NsqdProcess, from: number, count: number): Promise<boolean> {
  const bodies = Array.from({ length: count }, (_, i) =>
    JSON.stringify({ n: from + i, key: (from + i) % KEYS, text: 'x'.repeat(2_000) }),
  )
  return (await nsqd.post(`/mpub?topic=${TOPIC}`, bodies.join('\n'))).status === 200
}

/** Returns how many messages were acknowledged. */
async function fill(nsqd: NsqdProcess): Promise<number> {
  let stored = 0
  for (const count of [500, 20, 1]) while (await publish(nsqd, stored, count)) stored += count
  return stored
}

/** Returns the messages in the order in which they were finished. */
async function consume(
  nsqd: NsqdProcess,
  topic: string,
  channel: string,
  fails: (n: number) => boolean,
): Promise<number[]> {
  const finished: number[] = []
  using client = await Client.open(nsqd.tcpAddress)
  client.onMessage = ({ id, text }) => {
    const n = Number.parseInt(text.slice('{"n":'.length), 10)
    if (!fails(n)) finished.push(n)
    client.command(fails(n) ? `REQ ${id} 0` : `FIN ${id}`)
  }
  await client.subscribe(topic, channel, 500)
  await nsqd.drained(topic, channel, WAIT.timeoutMs)
  return finished
}

function start(dataPath: string, lacksReserve = false): Promise<NsqdProcess> {
  const flags = lacksReserve ? ['--disk-reserve=0'] : []
  return NsqdProcess.start({ dataPath, flags, killsOnDispose: true })
}

async function run(
  disk: LoopDisk,
  cause: (typeof CAUSES)[number],
  settings: object,
  percent: number,
): Promise<string> {
  const dataPath = path.join(disk.path, 'data')
  fs.mkdirSync(dataPath)
  let nsqd = await start(dataPath, cause === 'an nsqd without a reserve')
  try {
    await nsqd.configureTopic(TOPIC, { max_attempts: 2, ...settings })
    await nsqd.createTopic(TOPIC, CHANNEL)
    const stored = await fill(nsqd)
    const restarts =
      cause === 'an nsqd without a reserve' || cause === 'another program and a restart'
    if (restarts) await nsqd.end('SIGTERM')
    if (cause.startsWith('another program')) fillUp(disk.path)
    if (restarts) nsqd = await start(dataPath)

    const fails = (n: number): boolean => (n * 37) % 100 < percent
    const finished = await consume(nsqd, TOPIC, CHANNEL, fails)
    await until('a publish is accepted', () => publish(nsqd, stored, 500), WAIT)
    await until('it is ready', async () => (await nsqd.get('/ready')) === 'OK', WAIT)
    const dead = await consume(nsqd, `${TOPIC}.${CHANNEL}.dead`, 'kept', () => false)
    const all = [...finished, ...dead].toSorted((a, b) => a - b)
    assert.ok(all.length === stored && all.every((n, i) => n === i), 'each message ends once')
    assert.ok(dead.every(fails))
    if ('order_by' in settings) assertInOrder(finished)
    return `${finished.length} finished, ${dead.length} dead letters`
  } catch (error) {
    process.exitCode = 1
    const log = nsqd.output.replaceAll(/^.* INFO: .*\n/gm, '')
    const files = execFileSync('ls', ['-Rs', dataPath], { encoding: 'utf8' })
    const { bavail } = fs.statfsSync(dataPath)
    return `FAILED: ${(error as Error).message}\n${log}${files}${bavail} blocks free`
  } finally {
    await nsqd.end('SIGKILL')
  }
}

function assertInOrder(finished: readonly number[]): void {
  const last = new Map<number, number>()
  for (const n of finished) {
    assert.ok(n > (last.get(n % KEYS) ?? -1), `${n} is out of order`)
    last.set(n % KEYS, n)
  }
}

for (const [kind, megabytes] of VOLUMES) {
  for (const cause of CAUSES) {
    for (const [channel, settings] of Object.entries(CHANNELS)) {
      for (const percent of [0, 1, 20]) {
        const name = `${kind}, ${cause}, ${channel}, ${percent} % failing`
        if (!new RegExp(given.only).test(name)) continue
        using folder = new TempFolder('full-disks')
        using disk = new LoopDisk(folder.path, kind, megabytes)
        process.stdout.write(`${name}: ${await run(disk, cause, settings, percent)}\n`)
      }
    }
  }
}
