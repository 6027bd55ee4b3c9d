import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the guarantees of a partitioned topic hold through a SIGSTOP of nsqd, and of nsqd and NATS', (t) =>
  runShortForm(t, 'pause', { rounds: 2 }))
