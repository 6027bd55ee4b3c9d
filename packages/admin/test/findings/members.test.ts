import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterFindings } from '../../src/findings/index.ts'
import { majorityProblemOf } from '../../src/findings/members.ts'
import { testAdvice } from './advice.ts'
import { report } from './support.ts'

const HOSTS = ['a', 'b', 'c']

function node(host: string, given: object, replication: object = {}) {
  const diagnosis = { age_ms: 0, servers: [], routes: [], nodes: [], replicas: [], ...given }
  return report(`${host}:4151`, { replication: { state: 'open', diagnosis, ...replication } })
}

function withMembers(count: number, absent: string[]) {
  return [
    node('a', { members: { count, absent: [], from_leader: false } }),
    node('b', { members: { count, absent, from_leader: true } }),
  ]
}

/** NATS passes nothing between two servers of one name, and the third accepts only the first. */
function withNames(names: string[], ids = HOSTS) {
  const servers = HOSTS.map((host, i) => ({
    address: `${host}:4222`,
    name: names[i],
    id: ids[i],
    result: 'ok',
  }))
  const isCopy = names[2] === names[0] && ids[2] !== ids[0]
  const routes = ['ab', 'ac', 'bc'].map(([from, to]) => ({
    from: `${from}:4222`,
    to: `${to}:4222`,
    result: isCopy && to === 'c' ? 'silent' : 'ok',
  }))
  const missing = isCopy ? { available_replicas: 2, unavailable_servers: ['n3'] } : {}
  return HOSTS.map((host) => node(host, { servers, routes }, missing))
}

for (const [count, absent, level, mayStop] of [
  [3, [], undefined, true],
  [3, ['n3'], undefined, false],
  [4, [], undefined, true],
  [4, ['n4'], 'warning', false],
  [5, ['n5'], 'notice', true],
  [5, ['n4', 'n5'], 'warning', false],
] as const) {
  test(`${count} members of which ${absent.length} are absent`, () => {
    const nodes = withMembers(count, [...absent])
    const found = clusterFindings(nodes, []).find(({ code }) => code === 'NATS_MEMBER_ABSENT')
    assert.equal(found?.level, level)
    assert.equal(majorityProblemOf(nodes) === undefined, mayStop)
  })
}

test('a majority that nobody can confirm is a problem', () => {
  assert.match(majorityProblemOf([node('a', {}), node('b', {})])!, /no node can report/)
  const [ofFour] = withMembers(4, [])
  assert.match(majorityProblemOf([ofFour!])!, /no node can ask the leader/)
  const [ofThree] = withMembers(3, [])
  assert.equal(majorityProblemOf([ofThree!]), undefined, 'the replicas show an absent one')
})

// interop/replication/members.release.test.ts runs this command against NATS.
testAdvice('NATS_MEMBER_ABSENT.forget', async (follow) => {
  let nodes = withMembers(4, ['n4'])
  await follow(
    () => clusterFindings(nodes, []),
    ({ commands }) => {
      assert.deepEqual(commands, ['cluster forget n4'])
      nodes = withMembers(3, [])
    },
  )
})

testAdvice('NATS_MEMBER_ABSENT.start', async (follow) => {
  let nodes = withMembers(4, ['n3', 'n4'])
  await follow(
    () => clusterFindings(nodes, []),
    () => void (nodes = withMembers(4, [])),
  )
})

testAdvice('NATS_NAME_SHARED.rename', async (follow) => {
  let nodes = withNames(['n1', 'n2', 'n1'])
  await follow(
    () => clusterFindings(nodes, []),
    ({ cause }) => {
      assert.match(cause, /a:4222 and c:4222 have the same name, n1.* No server has the name n3/)
      assert.doesNotMatch(JSON.stringify(clusterFindings(nodes, [])), /firewall|CUT_OFF|LINK_FAULT/)
      nodes = withNames(['n1', 'n2', 'n3'])
    },
  )
})

test('one server at two addresses shares no name', () => {
  const found = clusterFindings(withNames(['n1', 'n2', 'n1'], ['a', 'b', 'a']), [])
  assert.ok(found.every(({ code }) => code !== 'NATS_NAME_SHARED'))
})
