import { test } from 'node:test'

import { followWithOwnNodes } from './guide.ts'

test('the commands of "No directory" do what it says', (t) =>
  followWithOwnNodes(t, 'operate/gossip.md'))
