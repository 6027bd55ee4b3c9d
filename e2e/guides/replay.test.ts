import { test } from 'node:test'

import { followGuide } from './guide.ts'

test('the commands of "Replay" do what it says', (t) => followGuide(t, 'build/replay.md'))
