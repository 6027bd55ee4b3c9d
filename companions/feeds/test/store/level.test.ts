import assert from 'node:assert/strict'
import { chmodSync, statSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import { ClassicLevel } from 'classic-level'

import { LevelStore } from '../../src/store/level.ts'
import { openStore } from '../../src/store/open.ts'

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

test('only its owner can enter the store, also if others could before', async () => {
  using folder = new TempFolder('feeds-level')
  const dataPath = folder.at('new')
  const modeOf = (name: string): number => statSync(`${dataPath}/${name}`).mode & 0o777
  {
    await using store = await openStore({ dataPath })
    await store.write([['a', 'kept']])
  }
  assert.deepEqual([modeOf('.'), modeOf('feeds.level')], [0o700, 0o700])
  chmodSync(`${dataPath}/feeds.level`, 0o755)
  await using store = await openStore({ dataPath })
  assert.deepEqual([modeOf('feeds.level'), await store.get(['a'])], [0o700, ['kept']])
})
