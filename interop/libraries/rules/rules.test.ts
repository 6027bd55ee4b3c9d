// Walks the table of rules: each rule against each call and language.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { NsqdProcess } from '@tsq/testing'

import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildDriver, LANGUAGES } from '../driver.ts'
import { NODE_DRIVER } from '../job-life/life.ts'
import { Cell, type WayIn } from './cell.ts'
import { RULES } from './table.ts'

test('the tests that the table names exist', () => {
  for (const { rule, elsewhere = {} } of RULES) {
    for (const [call, [file, name]] of Object.entries(elsewhere)) {
      const text = readFileSync(join(repositoryFolder, file), 'utf8')
      assert.ok(text.includes(name), `${rule}, ${call}: ${file} has no test "${name}"`)
    }
  }
})

test('every rule holds for each call and language', { concurrency: 4 }, async (t) => {
  const built = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (built === undefined) return
  const drivers = new Map<WayIn, string[]>(LANGUAGES.map((language, i) => [language, built[i]!]))
  drivers.set('node', NODE_DRIVER)
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  const plays = RULES.flatMap(({ rule, calls = {}, play }) =>
    Object.entries(calls).flatMap(([call, waysIn]) =>
      waysIn.map((wayIn) =>
        t.test(`${rule}: ${wayIn}, ${call}`, { timeout: 120_000 }, (own) =>
          play!(new Cell(own, nsqd, wayIn, drivers.get(wayIn) ?? [], call)),
        ),
      ),
    ),
  )
  await Promise.all(plays)
})
