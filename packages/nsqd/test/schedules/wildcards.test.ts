import assert from 'node:assert/strict'
import { test } from 'node:test'

import { wildcardWarning } from '../../src/schedules/wildcards.ts'
import { withAdmin } from '../jobs/support.ts'

test('a wildcard below a fixed time gets the pattern that is due once', () => {
  for (const [cron, meant] of Object.entries({
    '* 0 * * *': '0 0 * * *',
    '* 9,17 * * mon': '0 9,17 * * mon',
    '* */2 * * *': '0 */2 * * *',
    '* 30 9 * * *': '0 30 9 * * *',
    '* * 9 * * *': '0 0 9 * * *',
    '0 * 9 * * *': '0 0 9 * * *',
    '* */5 * * * *': '0 */5 * * * *',
  }))
    assert.ok(wildcardWarning(cron)[0]?.includes(`write 0, as in "${meant}"`), cron)
  const meant = ['* * * * *', '* * * * * *', '0 * * * * *', '* 9-17 * * *', '*/5 9 * * *', '@daily']
  for (const cron of [...meant, '0 9 * * *', '* * 1 * *', '* */1 * * *', undefined])
    assert.deepEqual(wildcardWarning(cron), [], cron)
})

test('the warning comes only when a schedule is set or changed', async (t) => {
  const { admin } = await withAdmin(t)
  const set = async (cron: string) =>
    JSON.stringify(await admin.setSchedule('a', { topic: 't', cron, body: 'x' }))
  const declare = async (cron: string) =>
    JSON.stringify(await admin.declare('t', 'c', { schedules: { b: { cron, body: 'x' } } }))
  for (const apply of [set, declare]) {
    assert.match(await apply('* 0 * * *'), /every minute of that hour/)
    assert.doesNotMatch(await apply('* 0 * * *'), /every minute/)
    assert.doesNotMatch(await apply('0-59 0 * * *'), /every minute/)
    assert.match(await apply('* 1 * * *'), /every minute/)
  }
  assert.doesNotMatch(JSON.stringify(await admin.listSchedules()), /every minute/)
})
