import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test('a disk of one machine fails', AT_ONCE, (t) => playRows(t, 'disk'))
