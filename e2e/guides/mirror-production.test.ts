import { test } from 'node:test'

import { whyNoCapture } from '@tsq/testing'

import { followWithOwnNodes } from './guide.ts'

test(
  'the commands of "Mirror production into staging" do what it says',
  { skip: whyNoCapture() },
  (t) => followWithOwnNodes(t, 'traffic/mirror-production.md'),
)
