// What the tests of the guide to growing do before and after its steps.

import { join } from 'node:path'

export const APPLICATION = join(import.meta.dirname, 'application.js')

/** An operator's work on the single node, after the application has filled its queues. */
export const OPERATE = `tsq channel set reminders workers rate=2/h max_attempts=9
tsq schedule set yearly reminders 0 --every=365d
tsq topic set orders order_by=key retain_for=7d
tsq channel create orders billing
for order in 1 2 3; do tsq pub --key=ann orders $order; done
`

/** Fails unless the operator's work is still there. It consumes the orders. */
export const CHECK_OPERATED = `tsq channel show reminders workers | grep -E 'rate +2/h'
tsq channel show reminders workers | grep -E 'max_attempts +9'
tsq schedule list | grep yearly
test "$(tsq tail --channel=billing --n=3 orders | xargs)" = '1 2 3'
`
