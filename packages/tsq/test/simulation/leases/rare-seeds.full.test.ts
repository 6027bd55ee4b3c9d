// Scenarios that only one seed in thousands reaches. Each has a mutant, which escapes if a change to
// the simulation gives the seed another scenario.

import { test } from 'node:test'

import { simulateSeeds } from '../run.ts'

void test('a hung job that was delivered during a pause fails when nsqd reaches max_run_time', () =>
  simulateSeeds(9_102_498, 1, 'leases'))

void test("a job that waits for a handler is returned before that uses up the channel's max_run_time", () =>
  simulateSeeds(9_108_858, 2, 'leases'))

void test('a message that is given back after its abort is stale for its task', () =>
  simulateSeeds(9_109_128, 1, 'leases'))

void test('a message has not timed out while its lease outlasts a disconnection', () =>
  simulateSeeds(7_365_996, 1, 'leases'))
