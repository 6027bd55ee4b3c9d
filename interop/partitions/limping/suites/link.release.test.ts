import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test('a link between two machines fails', AT_ONCE, (t) => playRows(t, 'link'))
