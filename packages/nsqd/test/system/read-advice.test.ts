import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'

import { unreadable } from '@tsq/broker'
import { TempFolder } from '@tsq/testing'

import { NodeFiles } from '../../src/system/node-files.ts'
import { explainFailedStart } from '../../src/system/read-advice.ts'

function explain(file: string, code: string): string {
  return explainFailedStart(unreadable(file, Object.assign(new Error(code), { code })))
}

test('a start that cannot read a file names it, and the way out', () => {
  assert.match(
    explain('/d/1.log', 'EIO'),
    /^cannot read [/]d[/]1[.]log - EIO[.] .*"Read errors".*, or remove it to give up its messages$/,
  )
  assert.doesNotMatch(explain('/d/topic.json', 'EIO'), /remove/)
  assert.match(explain('/d/1.log', 'EACCES'), /Correct its owner and mode/)
  assert.equal(explain('/d/1.log', 'EMFILE'), 'cannot read /d/1.log - EMFILE')
})

test('a file that opens but cannot be read is named', () => {
  using folder = new TempFolder('files')
  const file = folder.at('topic.json')
  mkdirSync(file)
  assert.throws(() => new NodeFiles().readWhole(file), { code: 'EISDIR', file })
})
