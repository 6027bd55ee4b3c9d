import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resourceFindings } from '../../src/findings/resources.ts'
import { report } from './support.ts'

const DAY_MS = 86_400_000

function found(...nodes: object[]): string[] {
  const disk = { disk_free_bytes: 400, disk_size_bytes: 1_000 }
  const reports = nodes.map((node, i) =>
    report(`n${i}`, { health: 'OK', node: { ...disk, ...node } }),
  )
  return resourceFindings(reports).map(({ code, cause }) => `${code} ${cause}`)
}

const expiringIn = (days: number) => ({
  certificates: [{ flag: 'tls-cert', expires_in_ms: days * DAY_MS }],
})

test('a disk is filling if it is half full, and will be full within four hours', () => {
  assert.deepEqual(
    found({}, { disk_full_in_ms: DAY_MS }, { disk_full_in_ms: 1, disk_free_bytes: 600 }),
    [],
  )
  assert.deepEqual(found({ disk_full_in_ms: 600_000 }), [
    'DISK_FILLING At the current rate, the disk is full on n0 in 10 min.',
  ])
})

test('free space that is unknown or outdated is not checked', () => {
  assert.match(
    found({ disk_free_bytes: null }, { disk_age_ms: 90_000 }, {}).join(),
    /^NOT_CHECKED .* of n0 and n1\./,
  )
})

test('nodes share the finding about a certificate', () => {
  assert.deepEqual(found(...[15, 13, 3, -1].map(expiringIn)), [
    'CERTIFICATE_EXPIRED The certificate in --tls-cert has expired on n3, so new connections that verify it fail.',
    'CERTIFICATE_EXPIRING The certificate in --tls-cert expires on n2 in 3 days and on n1 in 13 days.',
  ])
})

test('a log that cannot be written is named, and its losses are still named afterwards', () => {
  const lost = { log_lost_line_count: 1_200 }
  assert.deepEqual(found({ log_error: 'stuck' }, { log_error: 'ENOSPC', ...lost }, lost), [
    'LOG_FAILING n0 cannot write its log (stuck).',
    'LOG_FAILING n1 cannot write its log (ENOSPC), and has lost 1,200 log lines since its start.',
    'LOG_LINES_LOST n2 has lost 1,200 log lines since its start. Its log works again.',
  ])
})
