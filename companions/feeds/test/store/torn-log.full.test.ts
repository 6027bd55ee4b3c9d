// LevelDB itself, with a write that the kernel cuts off. `recovering.test.ts` enumerates all calls on a model of it.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { test } from 'node:test'

import { LINUX_ONLY, TempFolder, until } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { STORE_FOLDER } from '../../src/options.ts'
import { openStore } from '../../src/store/open.ts'

const VALUE = 'v'.repeat(20_000)
/** How many bytes of the record reach the log, whose blocks have 32 KiB. */
const CUTS = {
  'before a record': 0,
  'in its header': 3,
  'in its data': 500,
  'in a later block': 15_000,
}

function limitFileSize(bytes: number | 'unlimited'): void {
  execFileSync('prlimit', [`--pid=${process.pid}`, `--fsize=${bytes}:unlimited`])
}

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  )

for (const [where, bytes] of Object.entries(CUTS)) {
  for (const isLasting of [false, true]) {
    const name = `writes survive a disk that was full ${where}, ${isLasting ? 'until repaired' : 'once'}`
    test(name, { skip: LINUX_ONLY }, async () => {
      using folder = new TempFolder('feeds-torn')
      const keys = ['before', 'after 1', 'after 2', 'after 3']
      {
        await using store = await openStore({ dataPath: folder.path })
        await store.write([['before', VALUE]])
        const log = readdirSync(folder.at(STORE_FOLDER)).find((one) => one.endsWith('.log'))!
        limitFileSize(statSync(folder.at(STORE_FOLDER, log)).size + bytes)
        try {
          for (let i = 0; i < (isLasting ? 3 : 1); i++) {
            await assert.rejects(store.write([['refused', VALUE]]))
            assert.ok((await store.get(['before']))[0] === VALUE, 'reads go on')
          }
        } finally {
          limitFileSize('unlimited')
        }
        await until('it recovers by itself', () => succeeds(store.write([[keys[1]!, VALUE]])))
        for (const key of keys.slice(2)) await store.write([[key, VALUE]])
      }
      await using store = await openStore({ dataPath: folder.path })
      const values = await store.get([...keys, 'refused'])
      assert.deepEqual(
        values.map((value) => value === VALUE),
        [true, true, true, true, false],
      )
    })
  }
}

test('a store whose log cannot be read is not opened, since LevelDB would delete that log', async () => {
  using folder = new TempFolder('feeds-unreadable')
  await enumerate(async (injector) => {
    {
      await using store = await openStore({ dataPath: folder.path })
      await store.write([['key', 'value']])
    }
    using _ = new FaultyFiles(folder.at(STORE_FOLDER), injector)
    const opening = openStore({ dataPath: folder.path }).then((store) => store.close())
    const isOpened = await succeeds(opening)
    // The store does not need its .gitignore.
    const hasFailed = injector.failed.some(({ subject }) => subject !== '.gitignore')
    assert.equal(isOpened, !hasFailed)
    if (hasFailed) return
    assert.ok(
      injector.calls.some(({ kind, subject }) => kind === 'read' && subject.endsWith('.log')),
    )
  })
})
