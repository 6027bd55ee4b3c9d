import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('a holder of leases keeps its invariants against real brokers', () =>
  simulate(80, 'leases'))
