import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import { ClassicLevel } from 'classic-level'

import { LevelStore } from '../../src/store/level.ts'

test('empty values are never passed to LevelDB, which would leak memory', async () => {
  using folder = new TempFolder('feeds-level')
  {
    await using store = await LevelStore.open(folder.path)
    await store.write([
      ['a', ''],
      ['b', 'full'],
    ])
    assert.deepEqual(await store.get(['a', 'b']), ['', 'full'])
  }
  await using database = new ClassicLevel(folder.path)
  const values = await database.values().all()
  assert.deepEqual([values.length, values.includes('')], [2, false])
})
