import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the checker finds violations on an unpartitioned topic', (t) =>
  runShortForm(t, 'pause', { isPartitioned: false }))
