import { test } from 'node:test'

import { simulate } from '../run.ts'

void test("a pool keeps each key's order in one scenario", () => simulate(1, 'partitioned'))
