import { test } from 'node:test'

import { simulate } from '../run.ts'

void test('only failures use attempts in a few scenarios', () => simulate(2, 'attempts'))
