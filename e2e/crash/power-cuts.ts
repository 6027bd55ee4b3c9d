// Cuts off real file systems under an nsqd with --ack-after=fsync, and opens what is left. Requires root and xfsprogs.
//
// unshare --mount node e2e/dist/crash/power-cuts.js [--rounds 10] [--seed 1] [--previous <a built checkout of an earlier release>]

import assert from 'node:assert/strict'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import { parseArgs, promisify } from 'node:util'

import { Client, NsqdProcess, Random, TempFolder, until } from '@tsq/testing'

import { type FileSystem, LoopDisk } from './loop-disk.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const TOPIC = 'orders'
const CHANNEL = 'billing'
const WAIT = { timeoutMs: 60_000 }
const PADDING_BYTE = 0xfe

const { values: given } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    seed: { type: 'string', default: '1' },
    previous: { type: 'string' },
  },
})
const random = new Random(Number(given.seed))

/** Publishes one message after the other, until one fails. */
async function publish(nsqd: NsqdProcess, name: string, acknowledged: string[]): Promise<void> {
  using client = await Client.open(nsqd.tcpAddress)
  for (let i = 0; ; i++) {
    const body = `${name} ${i} `.padEnd(random.pick([20, 200, 1_500]), '.')
    if ((await client.publish(TOPIC, body).catch(() => 'closed')) !== 'OK') return
    acknowledged.push(body)
  }
}

/** Returns the acknowledged messages. Odd rounds use --blocking-sync, and every third ends with several publishers. */
async function runUntilCut(disk: LoopDisk, dataPath: string, round: number): Promise<string[]> {
  fs.mkdirSync(dataPath)
  execFileSync('sync', [disk.path])
  const flags = [
    '--ack-after=fsync',
    '--max-bytes-per-file=200000',
    `--blocking-sync=${round % 2 === 1}`,
  ]
  await using nsqd = await NsqdProcess.start({ dataPath, flags, killsOnDispose: true })
  await nsqd.createTopic(TOPIC, CHANNEL)
  const acknowledged: string[] = []
  const publishers = [publish(nsqd, 'lone', acknowledged)]
  const count = random.between(150, 800)
  await until('enough is published', () => acknowledged.length >= count, WAIT)
  if (round % 3 === 2)
    publishers.push(...['a', 'b', 'c'].map((name) => publish(nsqd, name, acknowledged)))
  await promisify(execFile)(...disk.powerCutCommand)
  await nsqd.end('SIGKILL')
  await Promise.all(publishers)
  return acknowledged
}

/** @throws unless the release's `tsq check` finds no problem, and its nsqd reports no damage and delivers everything. */
async function verify(
  root: string,
  kind: FileSystem,
  left: string,
  acknowledged: readonly string[],
): Promise<void> {
  using copy = new TempFolder('power-cut-copy')
  execFileSync('cp', ['-a', `${left}/.`, copy.path])
  const bin = path.join(root, 'packages/tsq/bin')
  const check = spawnSync(process.execPath, [path.join(bin, 'tsq.js'), 'check', copy.path], {
    encoding: 'utf8',
  })
  assert.match(check.stdout, /to be finished/, check.stderr)
  const command = [process.execPath, path.join(bin, 'nsqd.js')] as const
  await using nsqd = await NsqdProcess.start({ command, dataPath: copy.path })
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe(TOPIC, CHANNEL, 2_500)
  const missing = new Set(acknowledged)
  while (missing.size > 0) {
    const [message] = await client.take(1)
    missing.delete(message!.text)
    client.command(`FIN ${message!.id}`)
  }
  const reports = `${check.stdout}${nsqd.output}`
    .split('\n')
    .filter((line) => /^problem|damaged|are lost/.test(line))
  // XFS may keep the name of a checkpoint without its content; see docs/reference/messaging.md.
  assert.deepEqual(
    reports.filter((line) => kind !== 'xfs' || !line.includes('checkpoint')),
    [],
  )
}

function isPadded(dataPath: string): boolean {
  const folder = path.join(dataPath, 'topics', TOPIC)
  const segments = fs.readdirSync(folder).filter((name) => name.endsWith('.log'))
  return segments.some((name) => fs.readFileSync(path.join(folder, name)).at(-1) === PADDING_BYTE)
}

for (const kind of ['ext4', 'xfs'] as const) {
  using folder = new TempFolder('power-cuts')
  using disk = new LoopDisk(folder.path, kind)
  let messages = 0
  let padded = 0
  for (let round = 0; round < Number(given.rounds); round++) {
    const dataPath = path.join(disk.path, String(round))
    const acknowledged = await runUntilCut(disk, dataPath, round)
    disk.restart()
    messages += acknowledged.length
    if (isPadded(dataPath)) padded += 1
    await verify(ROOT, kind, dataPath, acknowledged)
    if (given.previous !== undefined) await verify(given.previous, kind, dataPath, acknowledged)
  }
  const cuts = `${given.rounds} power cuts, of which ${padded} left padding`
  process.stdout.write(`${kind}: ${cuts}; all ${messages} acknowledged messages were delivered\n`)
}
