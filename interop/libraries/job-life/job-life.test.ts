import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { repositoryFolder } from '../../folders.ts'
import { CASES } from './cases.ts'
import { playCases } from './life.ts'

/** The first cell of each row of the first table below a heading. */
function rowsOf(page: string, heading: string): string[] {
  const text = readFileSync(join(repositoryFolder, 'docs', page), 'utf8')
  const [table] = /(^\|.*\n)+/m.exec(text.split(`# ${heading}\n`)[1]!)!
  return table
    .trim()
    .split('\n')
    .slice(2)
    .map((line) => line.split('|')[1]!.trim())
}

test("every row of the manual's tables has a case", () => {
  const promised = [
    ...rowsOf('guarantees.md', 'Running jobs'),
    ...rowsOf('guides/build/retries.md', 'What uses an attempt'),
  ]
  assert.deepEqual(new Set(CASES.flatMap(({ rows }) => rows)), new Set(promised))
})

test('a job has the same life in Node, Python and Go', { timeout: 300_000 }, (t) =>
  playCases(
    t,
    CASES.filter(({ isQuick }) => isQuick),
  ),
)
