import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('results, watches and stops hold in a scenario', () => simulate(1, 'results'))
