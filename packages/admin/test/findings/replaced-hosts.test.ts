import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterFindings } from '../../src/findings/index.ts'
import { withoutHosts } from '../../src/replaced-hosts.ts'
import { report } from './support.ts'

/** Three nodes that cannot reach the NATS servers of these hosts. */
function codesWith(silent: string[], replaced: string[]): string[] {
  const servers = ['a', 'b', 'c', '[fd00::4]'].map((host) => ({
    address: `${host}:4222`,
    ...(silent.includes(host) ? { result: 'silent' } : { result: 'ok', name: host }),
  }))
  const diagnosis = { age_ms: 0, servers, routes: [], nodes: [], replicas: [] }
  const nodes = ['a', 'b', 'c'].map((host) =>
    withoutHosts(report(`${host}:4151`, { replication: { state: 'open', diagnosis } }), replaced),
  )
  return clusterFindings(nodes, []).map(({ code }) => code)
}

test('only the links to a replaced host are left out', () => {
  const sound = codesWith([], [])
  assert.notDeepEqual(codesWith(['[fd00::4]'], []), sound)
  assert.deepEqual(codesWith(['[fd00::4]'], ['fd00::4']), sound)
  assert.notDeepEqual(codesWith(['[fd00::4]', 'c'], ['fd00::4']), sound)
})
