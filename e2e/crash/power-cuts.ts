// Cuts off real file systems under an nsqd that is moving messages, and opens what is left. Each round is one cut for each
// file system, `--ack-after` and load. Requires root and xfsprogs.
//
// unshare --mount node e2e/dist/crash/power-cuts.js [--rounds 10] [--seed N] [--only xfs,fsync,heavy]

import assert from 'node:assert/strict'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'

import { longRunSeed, LoopDisk, NsqdProcess, Random, TempFolder, until } from '@tsq/testing'

import {
  type Load,
  NEW_TOPIC,
  prepare,
  Traffic,
  verifyNoneLost,
  verifyStillFinished,
} from './moving-traffic.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const FILE_SYSTEMS = ['ext4', 'xfs'] as const
const LEVELS = ['write', 'fsync'] as const
const LOADS = ['light', 'heavy'] as const
const FLAGS = ['--max-bytes-per-file=200000']
/** The default `--sync-timeout`, and time for two syncs on a busy machine. */
const SYNCED_MS = 3_500
const PADDING_BYTE = 0xfe

type Level = (typeof LEVELS)[number]

const { values: given } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    seed: { type: 'string', default: String(longRunSeed()) },
    only: { type: 'string', default: '' },
  },
})
console.log(`seed ${given.seed}`)
const random = new Random(Number(given.seed))
const only = given.only.split(',').filter((word) => word !== '')
const known: readonly string[] = [...FILE_SYSTEMS, ...LEVELS, ...LOADS]
for (const word of only) assert.ok(known.includes(word), `--only takes ${known.join(', ')}`)

/** The values that `--only` names, or all if it names none of them. */
function chosen<T extends string>(values: readonly T[]): readonly T[] {
  const named = values.filter((value) => only.includes(value))
  return named.length > 0 ? named : values
}

/** Any sync on a volume commits its journal, and with it the renames and removals of all programs. */
function syncAnotherFile(disk: LoopDisk): void {
  fs.writeFileSync(path.join(disk.path, 'other'), 'x', { flag: 'a', flush: true })
}

/** Returns the new messages that must have survived, and how many moves had begun. */
async function runUntilCut(
  disk: LoopDisk,
  dataPath: string,
  { level, load, round }: { level: Level; load: Load; round: number },
): Promise<{ published: string[]; moves: number }> {
  const blocks = level === 'fsync' && round % 2 === 1
  // The level `fsync` gets no flag, because a bare nsqd must have it.
  const flags = [...FLAGS, ...(level === 'write' ? ['--ack-after=write'] : [])]
  if (blocks) flags.push('--blocking-sync')
  await using nsqd = await NsqdProcess.start({ dataPath, flags, killsOnDispose: true })
  const traffic = new Traffic(nsqd, load, random)
  await until('messages are moving', () => Object.values(traffic.moves).every((count) => count > 0))
  // The first checkpoints are written after a second.
  await sleep(random.between(1_000, round % 4 === 3 ? 5_000 : 2_500))
  if (round % 3 !== 2) syncAnotherFile(disk)
  const cutMs = performance.now()
  traffic.expectCut()
  await promisify(execFile)(...disk.powerCutCommand)
  await nsqd.end('SIGKILL')
  await traffic.ended
  const synced = traffic.acknowledged.filter(
    ({ atMs }) => level === 'fsync' || atMs < cutMs - SYNCED_MS,
  )
  const { failed, returned, replaced } = traffic.moves
  return { published: synced.map(({ name }) => name), moves: failed + returned + replaced }
}

/** @throws if nsqd loses a message, or reports damage that a power cut must not cause. */
async function verify(level: Level, left: string, published: readonly string[]): Promise<void> {
  using copy = new TempFolder('power-cut-copy')
  execFileSync('cp', ['-a', `${left}/.`, copy.path])
  const bin = path.join(ROOT, 'packages/tsq/bin')
  const check = spawnSync(process.execPath, [path.join(bin, 'tsq.js'), 'check', copy.path], {
    encoding: 'utf8',
  })
  assert.match(check.stdout, /to be finished/, check.stderr)
  const command = [process.execPath, path.join(bin, 'nsqd.js')] as const
  await using nsqd = await NsqdProcess.start({ command, dataPath: copy.path, killsOnDispose: true })
  await verifyNoneLost(nsqd, published)
  await verifyStillFinished(nsqd)
  // Without `fsync`, the unsynced ends of segments may be damaged.
  const damage =
    level === 'fsync' ? /^problem|damaged|are lost/ : /(checkpoint|json).* is (damaged|missing)/
  const reports = `${check.stdout}${nsqd.output}`
    .split('\n')
    .filter((line) => damage.test(line) && (level === 'fsync' || !line.includes(NEW_TOPIC)))
  assert.deepEqual(reports, [])
}

function isPadded(dataPath: string): boolean {
  const folder = path.join(dataPath, 'topics/orders')
  const segments = fs.readdirSync(folder).filter((name) => name.endsWith('.log'))
  return segments.some((name) => fs.readFileSync(path.join(folder, name)).at(-1) === PADDING_BYTE)
}

async function cutRepeatedly(disk: LoopDisk, level: Level, load: Load): Promise<string> {
  const dataPath = path.join(disk.path, 'data')
  const totals = { messages: 0, moves: 0, padded: 0 }
  for (let round = 0; round < Number(given.rounds); round++) {
    fs.rmSync(dataPath, { recursive: true, force: true })
    execFileSync('cp', ['-a', template.path, dataPath])
    execFileSync('sync', ['-f', disk.path])
    const { published, moves } = await runUntilCut(disk, dataPath, { level, load, round })
    disk.restart()
    totals.messages += published.length
    totals.moves += moves
    if (isPadded(dataPath)) totals.padded += 1
    await verify(level, dataPath, published)
  }
  const cuts = `${given.rounds} power cuts during ${totals.moves} moves, of which ${totals.padded} left padding`
  return `${cuts}; all old messages and ${totals.messages} new ones were delivered`
}

using template = new TempFolder('power-cut-template')
await prepare(template.path, FLAGS)
for (const kind of chosen(FILE_SYSTEMS)) {
  using folder = new TempFolder('power-cuts')
  using disk = new LoopDisk(folder.path, kind)
  for (const level of chosen(LEVELS)) {
    for (const load of chosen(LOADS)) {
      process.stdout.write(`${kind}, ${level}, ${load}: `)
      process.stdout.write(`${await cutRepeatedly(disk, level, load)}\n`)
    }
  }
}
