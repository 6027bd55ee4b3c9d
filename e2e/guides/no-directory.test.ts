import { test } from 'node:test'

import { type Adaptation, followWithOwnNodes, waitForNsqd } from './guide.ts'

/** A command that waits until a node's response matches a shell pattern. */
function waitForResponse(port: number, target: string, pattern: string): string {
  const request = `curl -s "http://127.0.0.1:${port}${target}"`
  return `until [[ $(${request}) == ${pattern} ]]; do sleep 0.1; done`
}

const THREE_NODES = '*tcp_port*tcp_port*tcp_port*'

// Gossip takes a moment, which a person who types does not notice.
const adapt: readonly Adaptation[] = [
  [
    'third=$!',
    `$&
${waitForNsqd(4151, 4251, 4351)}
${waitForResponse(4151, '/nodes', THREE_NODES)}
${waitForResponse(4251, '/nodes', THREE_NODES)}`,
  ],
  ['kill $third', `${waitForResponse(4251, '/channels?topic=orders', '*billing*')}\n$&`],
]

test('the commands of the discovery guide do what it says', (t) =>
  followWithOwnNodes(t, 'run/discovery.md', { adapt }))
