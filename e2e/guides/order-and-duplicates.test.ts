import { test } from 'node:test'

import { followGuide } from './guide.ts'

test('the commands of "Order and duplicates" do what it says', (t) =>
  followGuide(t, 'build/order-and-duplicates.md'))
