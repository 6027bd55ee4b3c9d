import { test } from 'node:test'

import { type Adaptation, followGuide } from './guide.ts'

/** Ends a service once it has printed this many lines. */
function stopAfter(file: string, lines: number): Adaptation {
  const wait = `until [ $(wc -l < out) -ge ${lines} ]; do kill -0 $!; sleep 0.1; done`
  return [`node ${file}`, `: > out; node ${file} > out & ${wait}; disown $!; kill $!; cat out`]
}

test('the commands of "Events between services" do what it says', (t) =>
  followGuide(t, 'build/events.md', {
    adapt: [stopAfter('mail.mjs', 5), stopAfter('cache.mjs', 2)],
  }))
