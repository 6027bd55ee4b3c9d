import { test } from 'node:test'
import { runShortForm } from './short-form.ts'

for (const fault of ['network', 'pause', 'restart', 'quorum'] as const) {
  test(`the guarantees of a topic with one leader hold through the fault "${fault}"`, (t) =>
    runShortForm(t, fault, { layout: 'home' }))
}
