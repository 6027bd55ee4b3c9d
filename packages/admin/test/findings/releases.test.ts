import assert from 'node:assert/strict'
import { test } from 'node:test'

import { releaseFindings } from '../../src/findings/releases.ts'
import { report } from './support.ts'

const NSQ = report('nsq:4151')

function found(versions: readonly string[]) {
  const nodes = versions.map((version, i) =>
    report(`n${i}:4151`, { node: { tsq_version: version } }),
  )
  return releaseFindings([...nodes, NSQ]).map(({ level, cause }) => `${level}: ${cause}`)
}

test('nodes of one release have no finding, also beside NSQ', () => {
  assert.deepEqual(found(['0.9.0', '0.9.0']), [])
})

test('a rolling upgrade is a notice that names the nodes which are left', () => {
  assert.deepEqual(found(['0.9.0', '0.10.0']), [
    'notice: tsq is older than 0.10.0 on n0:4151 (0.9.0)',
  ])
})
