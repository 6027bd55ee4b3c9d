import { test } from 'node:test'

import { simulate, simulateSeeds } from '../run.ts'

void test('a holder of leases keeps its invariants in a few scenarios', () => simulate(4, 'leases'))

void test('a hung job that was delivered during a pause fails when nsqd reaches max_run_time', () =>
  simulateSeeds(9_102_498, 1, 'leases'))
