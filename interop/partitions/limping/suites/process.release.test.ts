import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test('a process or name resolution fails', AT_ONCE, (t) => playRows(t, 'process', 'names'))
