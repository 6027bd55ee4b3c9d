// The small files that commands keep, with every outcome of every file call.

import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { lockDataPath } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles, type Injector } from '@tsq/testing/file-faults'

import { writerOf } from '../src/backup/files.ts'
import { ClusterFolder } from '../src/cluster/folder.ts'
import { newPlan } from '../src/cluster/plan.ts'
import { feedsFlags } from '../src/up/feeds-demo.ts'
import { StateWriter } from '../src/up/state-writer.ts'
import { readState } from '../src/up/state.ts'

/** Whether the work succeeds. It must then be durable, and it must unless a call has failed. */
async function succeeds(
  folder: TempFolder,
  injector: Injector,
  work: () => unknown,
): Promise<boolean> {
  using files = new FaultyFiles(folder.path, injector)
  let isDone = false
  try {
    await work()
    isDone = true
  } catch (error) {
    if (injector.isHarmless) throw error
  }
  assert.deepEqual(files.placedUnsynced, [], 'renamed without a sync')
  if (isDone) assert.deepEqual([...files.unsyncedFolders], [], 'folders were not synced')
  return isDone
}

const backUp = (file: string): Promise<void> =>
  writerOf(file)(Readable.from([Buffer.from('first '), Buffer.from('second')]))

const textIn = (file: string): string | undefined =>
  existsSync(file) ? readFileSync(file, 'utf8') : undefined

test("a cluster's folder keeps its plan and its keys", async () => {
  const old = newPlan(['a', 'b', 'c'], 1e9)
  await enumerate(async (injector) => {
    using folder = new TempFolder('cluster-faults')
    writeFileSync(folder.at('cluster.json'), JSON.stringify(old))
    writeFileSync(folder.at('ca.key'), 'old key')
    const cluster = new ClusterFolder(folder.path)
    const isDone = await succeeds(folder, injector, () => {
      const saved = cluster.readPlan() ?? newPlan(['x', 'y', 'z'], 1e9)
      for (const name of ['ca.key', 'gossip.key']) cluster.createOnce(name, () => 'new key')
      cluster.writePlan({ ...saved, diskBytes: 2e9 })
    })
    const { machines, diskBytes } = cluster.readPlan()!
    assert.deepEqual([machines, textIn(folder.at('ca.key'))], [old.machines, 'old key'])
    assert.equal(textIn(folder.at('gossip.key')) ?? (isDone || 'new key'), 'new key')
    assert.ok(diskBytes === 2e9 || !isDone)
  })
})

test('a backup has its name only when it is whole, and never replaces another', async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('backup-faults')
    writeFileSync(folder.at('old'), 'older')
    const isDone = await succeeds(folder, injector, async () => {
      await assert.rejects(async () => backUp(folder.at('old')))
      await backUp(folder.at('new'))
    })
    assert.equal(textIn(folder.at('old')), 'older')
    assert.equal(textIn(folder.at('new')) ?? (isDone || 'first second'), 'first second')
    const partial = readdirSync(folder.path).filter((name) => name.endsWith('.partial'))
    if (!injector.refuses('remove')) assert.deepEqual(partial, [])
  })
})

test("the demo's configuration is whole, and edits to it are kept", async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('demo-faults')
    const [edited, fresh] = ['edited', 'fresh'].map((one) => folder.at(one, 'feeds/feeds.toml'))
    feedsFlags(folder.at('edited'), '', [])
    const whole = textIn(edited!)
    writeFileSync(edited!, 'edit')
    await succeeds(folder, injector, () => {
      for (const one of ['edited', 'fresh']) feedsFlags(folder.at(one), '', [])
    })
    assert.deepEqual([textIn(edited!), textIn(fresh!) ?? whole], ['edit', whole])
  })
})

test('a cluster whose state cannot be read is not taken for one that has stopped', async () => {
  using folder = new TempFolder('state-faults')
  await using _ = await lockDataPath(folder.path)
  writeFileSync(folder.at('tsq-up.json'), JSON.stringify({ pid: process.pid }))
  await enumerate(async (injector) => {
    let pid: number | undefined
    const read = async (): Promise<void> => void (pid = (await readState(folder.path))?.pid)
    if (await succeeds(folder, injector, read)) assert.equal(pid, process.pid)
  })
})

test('only a full disk lets a cluster start without its state', async () => {
  using folder = new TempFolder('state-full')
  symlinkSync('/dev/full', folder.at('state.tmp'))
  new StateWriter(folder.at('state'), () => 1).writeFirst()
  assert.equal(existsSync(folder.at('state')), false)
  assert.throws(() => new StateWriter(folder.at('missing/state'), () => 1).writeFirst(), /ENOENT/)
  writeFileSync(folder.at('tsq-up.json.tmp'), '')
  assert.equal(await readState(folder.path), undefined)
  await using _ = await lockDataPath(folder.path)
  await assert.rejects(readState(folder.path), /has not written/)
})

test("a cluster's state stays whole, and is current again after a repair", async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  using folder = new TempFolder('state-faults')
  await enumerate((injector) => {
    let state = 0
    const writer = new StateWriter(folder.at('state'), () => state)
    writer.write()
    using files = new FaultyFiles(folder.path, injector)
    const warnings: string[] = []
    while (++state <= 2) {
      writer.update((text) => warnings.push(text))
      assert.match(
        files.unaffected(() => textIn(folder.at('state')))!,
        /^\d\n$/,
      )
    }
    state = 2
    injector.repair()
    t.mock.timers.tick(1_000)
    assert.deepEqual(
      [textIn(folder.at('state')), warnings.length],
      ['2\n', injector.isHarmless ? 0 : 1],
    )
  })
})
