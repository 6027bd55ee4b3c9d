import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('a holder of leases keeps its invariants against real brokers', () =>
  simulate(80, 'leases'))

void test('a handler that blocks for less than its timeout runs once, at any phase of the heartbeat', () =>
  simulate(16, 'blocks'))
