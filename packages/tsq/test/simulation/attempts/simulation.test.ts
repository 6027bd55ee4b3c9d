import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('only failures use attempts in one scenario', () => simulate(1, 'attempts'))
