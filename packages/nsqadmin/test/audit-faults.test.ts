import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { Audit, REFUSED } from '../src/actions/audit.ts'
import type { AuditEntry } from '../src/api.ts'

test('whichever call fails, each action is a whole line of the audit log, or is counted', async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('audit-faults')
    using _ = new FaultyFiles(folder.path, injector)
    const audit = new Audit(folder.at('audit'), silentLogger())
    for (const user of ['a', 'b', 'c']) {
      if (user === 'c') injector.repair()
      audit.add({ user, ok: true } as AuditEntry)
      await audit.close()
    }
    const lines = readFileSync(folder.at('audit'), 'utf8').trimEnd().split('\n')
    const users = lines.map((line) => (JSON.parse(line) as AuditEntry).user)
    assert.deepEqual([users.length + audit.lost, users.at(-1)], [3, 'c'])
  })
})

const linesOf = (action: string, length: number): string =>
  Array.from({ length }, (_, time) => {
    return `${JSON.stringify({ time, user: '', remote: '', action, ok: true, message: '' })}\n`
  }).join('')

test('a restart loads the last 1,000 entries, which refusals cannot push out', async () => {
  using folder = new TempFolder('audit-restart')
  appendFileSync(
    folder.at('audit'),
    `${linesOf('publish', 1_001)}null\n{"torn\n${linesOf(REFUSED, 2_000)}`,
  )
  const audit = new Audit(folder.at('audit'), silentLogger())
  await audit.open()
  const { entries } = audit
  assert.deepEqual(
    [entries.length, entries[0]!.time, entries[100]!.action, entries[100]!.time],
    [1_000, 1_999, 'publish', 1_000],
  )
})
