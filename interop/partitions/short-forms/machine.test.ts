import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

test('the guarantees of a topic with one leader hold through a lost machine', (t) =>
  runShortForm(t, 'machine', { layout: 'home' }))
