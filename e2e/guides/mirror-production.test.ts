import { test } from 'node:test'

import { whyNoCapture } from '@tsq/testing'

import { type Adaptation, followWithOwnNodes, waitForNsqd } from './guide.ts'

const adapt: readonly Adaptation[] = [
  [
    /^tsq record .*/m,
    `${waitForNsqd(4151, 4251)}
$& 2> record.log &
until grep -qs Ctrl-C record.log; do kill -0 $!; sleep 0.1; done`,
  ],
  [/^tsq pub .* clicks .*/m, '$&\nkill $!; wait $!'],
]

test(
  'the commands of "Mirror production into staging" do what it says',
  { skip: whyNoCapture() },
  (t) => followWithOwnNodes(t, 'companions/mirror-production.md', { adapt }),
)
