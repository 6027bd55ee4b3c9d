import { test } from 'node:test'

import { followWithOwnNodes, waitForNsqd } from './guide.ts'

test('the commands of "A cluster without nsqlookupd" do what it says', (t) =>
  followWithOwnNodes(t, 'operate/gossip.md', {
    adapt: [['third=$!', `$&\n${waitForNsqd(4151, 4251, 4351)}`]],
  }))
