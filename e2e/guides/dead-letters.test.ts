import { test } from 'node:test'

import { followGuide } from './guide.ts'

test('the commands of "Dead letters" do what it says', (t) =>
  followGuide(t, 'messaging/dead-letters.md'))
