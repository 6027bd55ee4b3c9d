import { test } from 'node:test'

import { CASES } from './cases.ts'
import { playCases } from './life.ts'

// The cases mostly wait.
test('a job meets faults alike in Node, Python and Go', { concurrency: 4, timeout: 900_000 }, (t) =>
  playCases(
    t,
    CASES.filter(({ isQuick }) => !isQuick),
  ),
)
