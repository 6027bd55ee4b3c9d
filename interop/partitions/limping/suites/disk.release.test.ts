import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

test("NATS's or nsqd's disk fails", AT_ONCE, (t) => playRows(t, 'disk:nats', 'disk:nsqd'))
