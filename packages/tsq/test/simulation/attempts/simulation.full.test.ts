import { test } from 'node:test'

import { simulate, simulateSeeds } from '../run.ts'
import { ROWS } from './guarantees.ts'

void test('a job dies only of what its handler did, and does not wait beside a free slot', () =>
  simulate(16, 'attempts'))

// Few seeds have a suspect that runs for long while other jobs wait.
void test('a suspect does not reserve its worker', () => simulateSeeds(36, 1, 'attempts'))

void test('a running job continues just inside each guaranteed limit, and runs again outside it', () =>
  simulate(2 * ROWS.length, 'guarantees'))
