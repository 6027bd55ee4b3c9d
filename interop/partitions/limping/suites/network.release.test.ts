import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test('the network of one machine fails', AT_ONCE, (t) => playRows(t, 'network'))
