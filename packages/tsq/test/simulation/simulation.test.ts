import { test } from 'node:test'

import { simulate } from './run.ts'

void test('the client keeps its invariants in one scenario', () => simulate(1))
