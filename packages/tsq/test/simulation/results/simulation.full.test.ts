import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('results, watches and stops hold on every setup, while its nodes fail', () =>
  simulate(10, 'results'))
