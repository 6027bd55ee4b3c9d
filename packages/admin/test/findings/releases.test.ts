import assert from 'node:assert/strict'
import { test } from 'node:test'

import { releaseFindings } from '../../src/findings/releases.ts'
import { report } from './support.ts'

const NSQ = report('nsq:4151')
const WITH_RESULTS = {
  topic_name: 'q',
  replicated: true,
  setting_hashes: ['workers/keep_results=1'],
}

function found(versions: (string | undefined)[], topics: object[] = []) {
  const nodes = versions.map((version, i) =>
    report(`n${i}:4151`, { node: { tsq_version: version }, topics }),
  )
  return releaseFindings([...nodes, NSQ]).map(({ level, cause }) => `${level}: ${cause}`)
}

test('nodes of one release have no finding, also beside NSQ', () => {
  assert.deepEqual(found(['0.9.0', '0.9.0'], [WITH_RESULTS]), [])
  assert.deepEqual(found([undefined, undefined]), [])
})

test('a rolling upgrade is a notice that names the nodes which are left', () => {
  assert.deepEqual(found(['0.9.0', undefined]), [
    'notice: tsq is older than 0.9.0 on n1:4151 (0.8.0 or earlier)',
  ])
  assert.deepEqual(found(['0.9.0', '0.10.0'], [WITH_RESULTS]), [
    'notice: tsq is older than 0.10.0 on n0:4151 (0.9.0)',
  ])
})

test('a node that returns without results to a cluster that uses them is a warning', () => {
  assert.match(
    found(['0.9.0', undefined], [WITH_RESULTS]).join(),
    /^warning: .* on n1:4151 .* can fail/,
  )
  assert.match(
    found(['0.9.0', undefined], [{ ...WITH_RESULTS, replicated: false }]).join(),
    /^notice/,
  )
})
