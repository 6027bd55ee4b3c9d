import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { StateFile } from '../../src/replay/nsq/state-file.ts'

test('whichever call fails, a replay keeps the progress that it has saved', async () => {
  using folder = new TempFolder('state-faults')
  let runs = 0
  await enumerate((injector) => {
    const file = folder.at(`state-${runs++}`)
    const finish = (sequence: number): void => {
      using state = new StateFile(file, 'replay')
      state.doneOf('target', 0, 0).add(sequence)
    }
    using files = new FaultyFiles(folder.path, injector)
    files.unaffected(() => finish(1))
    let isSaved = false
    try {
      finish(2)
      isSaved = true
    } catch {
      assert.ok(!injector.isHarmless)
    }
    injector.repair()
    const done = new StateFile(file, 'replay', undefined, true).doneOf('target', 0, 0)
    assert.ok(done.has(1) && (done.has(2) || !isSaved))
    assert.deepEqual(files.placedUnsynced, [])
  })
})
