import assert from 'node:assert/strict'
import { test } from 'node:test'

import { findingsUnder } from './machines.ts'

for (const [situation, byBee, byCat, healthyMs, levels] of [
  ['keeps failing', 3, 4, 5_000, ['warning']],
  ['has been healthy for a minute', 3, 4, 60_000, ['notice']],
  ['has failed twice', 2, 4, 5_000, ['notice']],
  ['has failed once', 1, 1, 5_000, []],
  ['keeps failing for only one node', 1, 9, 5_000, []],
] as const) {
  test(`a node or NATS server that ${situation} gets ${levels[0] ?? 'no finding'}`, () => {
    for (const [kind, name] of [
      ['nsqd', 'ant:4151'],
      ['nats', 'n1'],
    ] as const) {
      const seen = (failures: number) => [
        { kind, name, failures, healthy_ms: healthyMs, left_ms: 1 },
      ]
      const findings = findingsUnder({ probations: { bee: seen(byBee), cat: seen(byCat) } }, 'desk')
      assert.deepEqual(
        findings
          .filter(({ cause }) => cause.includes(`${name} has failed`))
          .map(({ level }) => level),
        levels,
      )
    }
  })
}
