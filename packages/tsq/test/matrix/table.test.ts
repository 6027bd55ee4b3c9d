import assert from 'node:assert/strict'
import path from 'node:path'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { cellOf } from './cells.ts'
import { type OperationName, OPERATIONS } from './operations.ts'
import { type StateName, STATES } from './states.ts'
import { type Mode } from './world.ts'
import { REPOSITORY } from '@tsq/testing'

const PAGE = path.join(REPOSITORY, 'docs/reference/state.md')

/** For each operation, the states that it does not simply keep. */
function rowsOf(mode: Mode): string[][] {
  return (Object.keys(OPERATIONS) as OperationName[]).flatMap((operation) => {
    const byKind = new Map<string, StateName[]>()
    for (const state of Object.keys(STATES) as StateName[]) {
      const { kind } = cellOf(mode, operation, state)
      byKind.set(kind, [...(byKind.get(kind) ?? []), state])
    }
    if (byKind.size === 1) return [[operation, `**${[...byKind.keys()].join()}**: everything`]]
    const rest = byKind.delete('kept') ? ['**kept**: the rest'] : []
    const parts = [...byKind].map(([kind, states]) => `**${kind}**: ${states.join(', ')}`)
    return [[operation, [...parts, ...rest].join('; ')]]
  })
}

// The count of partitions changes no cell.
for (const mode of ['without NATS', 'replicated'] as const) {
  void test(`${mode}: every state has a cell for every operation, and the reference shows it`, () => {
    const section = readFileSync(PAGE, 'utf8')
      .split('## What each operation keeps')[1]!
      .split(/^#+ /m)
      .find((text) => text.toLowerCase().startsWith(mode.toLowerCase()))
    const shown = (section ?? '')
      .split('\n')
      .filter((line) => line.startsWith('|'))
      .slice(2)
      .map((line) =>
        line
          .split('|')
          .slice(1, -1)
          .map((cell) => cell.trim()),
      )
    assert.deepEqual(shown, rowsOf(mode))
  })
}
