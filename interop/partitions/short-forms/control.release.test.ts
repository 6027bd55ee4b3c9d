import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the checker finds violations on a local topic', (t) =>
  runShortForm(t, 'pause', { layout: 'local' }))
