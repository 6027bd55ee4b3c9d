import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the guarantees hold when a machine is cut off from the others, and then from the clients too', (t) =>
  runShortForm(t, 'network', { rounds: 2 }))
