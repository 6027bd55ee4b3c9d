// Backs up a data path while compaction shrinks a segment on a full disk. The changes are recorded
// on a simulated disk, and repeated on a real one before each file call of the snapshot.

import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { mock, test } from 'node:test'

import { MemoryBroker, planOf, SparseDisk } from '@tsq/broker/testing'
import { BackupError, BackupReader } from '@tsq/cluster'
import { Random, SEED, TempFolder } from '@tsq/testing'

import { readManifest } from '../../../src/offline/backup/format.ts'
import { backUp } from '../../../src/index.ts'
import { NodeFiles } from '../../../src/system/node-files.ts'
import { collect, sourceOf } from './support.ts'

const SCENARIOS = Number(process.env['TSQ_MODEL_RUNS'] ?? 8)
const TRIALS_AFTER_SNAPSHOT = 15
const DATA_PATH = '/data'
const DEAD = 'orders.billing.dead'
const CALLS = ['list', 'open', 'size', 'readWhole'] as const
const CHECKSUM_BYTES = 32

/** The files by relative path. `inode` changes when a file is replaced. */
type State = ReadonlyMap<string, { readonly inode: number; readonly content: Buffer }>

/**
 * Dead-letters some messages and fills the disk. Returns the files after each change, and the index
 * of the first state with a truncated segment.
 */
function record(random: Random): { states: State[]; truncated: number; live: number[] } {
  const sparse = new SparseDisk(planOf(random), random)
  const { disk, broker, consumer } = sparse
  const inodes = new Map<string, number>()
  const states: State[] = []
  const filesIn = (folder: string): string[] =>
    disk.list(folder).flatMap((name) => {
      const file = `${folder}/${name}`
      return disk.list(file).length > 0 ? filesIn(file) : [file]
    })
  const capture = (): void => {
    const entries = filesIn(`${DATA_PATH}/topics`).map((file) => {
      const entry = { inode: inodes.get(file) ?? 0, content: disk.readWhole(file)! }
      return [path.relative(DATA_PATH, file), entry] as const
    })
    states.push(new Map(entries))
  }
  broker.topic('orders').changeSettings({ max_attempts: 1 })
  broker.channel(DEAD, 'kept')
  broker.topic(DEAD).own.saver.raiseVersion(2)
  broker.topic(DEAD).own.saver.saveState()
  capture()
  let truncated = 0
  disk.onChange = ({ kind, file }) => {
    if (kind === 'create' || kind === 'rename') inodes.set(file, states.length)
    if (kind === 'truncate' && /orders\/.*log$/.test(file)) truncated ||= states.length
    if (file.endsWith('.log') && kind !== 'sync') capture()
  }
  for (const delivery of sparse.live.slice(random.between(1, sparse.live.length)))
    consumer.requeue(delivery, 0)
  broker.run()
  sparse.fill()
  sparse.compact()
  capture()
  return { states, truncated, live: sparse.live.map(({ body }) => Number.parseInt(body, 10)) }
}

/** Changes the files in a folder from one state to another, in place where nsqd did that. */
function apply(folder: string, from: State, to: State): void {
  for (const [name, { inode }] of from) {
    if (to.get(name)?.inode !== inode) fs.rmSync(path.join(folder, name))
  }
  for (const [name, { inode, content }] of to) {
    const old = from.get(name)
    if (old?.inode === inode && old.content.equals(content)) continue
    fs.mkdirSync(path.dirname(path.join(folder, name)), { recursive: true })
    fs.writeFileSync(path.join(folder, name), content)
  }
}

/**
 * Returns the backup, if it has succeeded, and the number of file calls.
 *
 * @param at the call before which the files change. Beyond the last, they change before the copying.
 */
async function backUpDuring(from: State, to: State, at: number) {
  using folder = new TempFolder('backup')
  apply(folder.path, new Map(), from)
  // A change within the same tick of the file system's clock would keep the modification time.
  for (const name of from.keys()) fs.utimesSync(folder.at(name), 0, 0)
  let calls = 0
  const originals = Object.getOwnPropertyDescriptors(NodeFiles.prototype)
  for (const call of CALLS) {
    mock.method(NodeFiles.prototype, call, function (this: NodeFiles, ...args: unknown[]) {
      if (calls++ === at) apply(folder.path, from, to)
      return Reflect.apply(originals[call].value!, this, args) as never
    })
  }
  let bytes: Buffer | undefined
  try {
    await backUp(folder.path, async (chunks) => {
      mock.reset()
      if (calls <= at) apply(folder.path, from, to)
      bytes = await collect(chunks)
    })
  } catch (error) {
    if (!(error instanceof BackupError) || !error.message.includes('try again')) throw error
  } finally {
    mock.reset()
  }
  return { bytes, calls }
}

async function messagesIn(backup: Buffer): Promise<Set<number>> {
  const manifest = await readManifest(new BackupReader(sourceOf(backup)))
  const { files } = new MemoryBroker()
  let end = backup.length - CHECKSUM_BYTES
  for (const file of manifest.files.toReversed()) {
    files.makeFolder(path.dirname(`${DATA_PATH}/${file.path}`))
    files.put(`${DATA_PATH}/${file.path}`, backup.subarray(end - file.bytes, end))
    end -= file.bytes
  }
  const broker = new MemoryBroker({}, files)
  const readers = [broker.subscribe('orders', 'billing'), broker.subscribe(DEAD, 'kept')]
  broker.run()
  return new Set(
    readers.flatMap((one) => one.takeBodies()).map((body) => Number.parseInt(body, 10)),
  )
}

void test('a backup during any step of compaction has every message, or fails', async () => {
  let successes = 0
  let trials = 0
  for (let seed = SEED; seed < SEED + SCENARIOS; seed++) {
    const random = new Random(seed)
    const { states, truncated, live } = record(random)
    const { calls } = await backUpDuring(states[0]!, states[0]!, Infinity)
    for (let at = 0; at < calls + TRIALS_AFTER_SNAPSHOT; at++, trials++) {
      // The most delicate change is the dead-lettering together with the cut that follows it.
      const isCut = at < calls && truncated > 0 && random.chance(0.6)
      const from = isCut || random.chance(0.4) ? 0 : random.below(states.length)
      const to = isCut ? truncated : random.between(from, states.length - 1)
      const { bytes } = await backUpDuring(states[from]!, states[to]!, at < calls ? at : Infinity)
      if (bytes === undefined) continue
      successes += 1
      const found = await messagesIn(bytes)
      const missing = live.filter((number) => !found.has(number))
      assert.deepEqual(missing, [], `seed ${seed}: state ${from} to ${to} before call ${at}`)
    }
  }
  assert.ok(successes > trials / 2, `${successes} of ${trials} backups succeeded`)
})
