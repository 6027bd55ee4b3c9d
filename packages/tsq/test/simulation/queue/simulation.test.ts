import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('a queue behaves like a map from id to job in one scenario', () => simulate(1, 'queue'))
