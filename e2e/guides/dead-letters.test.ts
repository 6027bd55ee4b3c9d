import { test } from 'node:test'

import { followGuide } from './guide.ts'

/** Stands for the reader, who presses Ctrl-C when the job has failed for the last time. */
const UNTIL_DEAD = `$& &
until [[ $(tsq dead list charges workers 2>&1) == *': 1 dead letter'* ]]; do sleep 0.2; done
disown $!; kill $!`

/** The same, when the returned job has run. */
const UNTIL_CHARGED = `$& > charged.log &
until grep -qs charged charged.log; do sleep 0.2; done
disown $!; kill $!; cat charged.log`

test('the commands of "Retries and dead letters" do what it says', (t) =>
  followGuide(t, 'build/retries.md', {
    adapt: [
      [/^node billing\.mjs/m, UNTIL_DEAD],
      ['BANK=up node billing.mjs', UNTIL_CHARGED],
    ],
  }))
