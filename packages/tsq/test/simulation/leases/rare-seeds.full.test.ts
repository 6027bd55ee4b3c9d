// A scenario that only one seed in thousands reaches. It has a mutant, which escapes if a change to
// the simulation gives the seed another scenario.

import { test } from 'node:test'

import { simulateSeeds } from '../run.ts'

void test('a hung job that was delivered during a pause fails when nsqd reaches max_run_time', () =>
  simulateSeeds(9_102_498, 1, 'leases'))
