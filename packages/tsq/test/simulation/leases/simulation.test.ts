import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('a holder of leases keeps its invariants in one scenario', () => simulate(1, 'leases'))
