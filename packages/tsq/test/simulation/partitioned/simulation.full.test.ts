import { test } from 'node:test'

import { simulate } from '../run.ts'

void test("a pool keeps each key's order while leaders move", () => simulate(15, 'partitioned'))
