import { test } from 'node:test'

import { simulate } from '../run.ts'

void test("a pool keeps each key's order while leaders move", () => simulate(15, 'partitioned'))

void test('planned events and cut connections run no long job twice', () =>
  simulate(5, 'long-jobs'))
