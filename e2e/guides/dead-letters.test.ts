import { test } from 'node:test'

import { followGuide } from './guide.ts'

/** Stands for the reader, who presses Ctrl-C when both orders have failed for the last time. */
const UNTIL_DEAD = `$& &
until [[ $(tsq dead list orders billing) == *': 2 dead letters'* ]]; do sleep 0.2; done
disown $!; kill $!`

test('the commands of "Retries and dead letters" do what it says', (t) =>
  followGuide(t, 'build/retries.md', { adapt: [['node billing.mjs', UNTIL_DEAD]] }))
