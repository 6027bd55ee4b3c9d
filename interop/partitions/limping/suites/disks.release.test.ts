import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test('both disks of one machine fail', AT_ONCE, (t) => playRows(t, 'disk:both'))
