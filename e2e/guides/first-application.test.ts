import { test } from 'node:test'

import { followGuide } from './guide.ts'

/** Stands for the reader, who presses Ctrl-C after the last attempt. */
const UNTIL_DEAD = `$& &
until [[ $(tsq dead list signups mail) == *': 1 dead letter'* ]]; do kill -0 $!; sleep 1; done
kill -INT $!; wait $!`

test('the steps of "Your first application" do what it says', (t) =>
  followGuide(t, 'start/first-application.md', { adapt: [[/^node mailer\.mjs$/m, UNTIL_DEAD]] }))
