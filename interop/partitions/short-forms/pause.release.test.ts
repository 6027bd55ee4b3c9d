import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the guarantees of a partitioned topic hold through a SIGSTOP', (t) =>
  runShortForm(t, 'pause'))
