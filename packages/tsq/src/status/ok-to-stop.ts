// `tsq ok-to-stop`

import { setTimeout as sleep } from 'node:timers/promises'

import { defineOptions, duration, textList } from '@tsq/daemon'
import { defineVerb, print, printJson } from '@tsq/daemon/command'

import { printable } from '../common/output.ts'
import { inspector, targetOptions } from './inspect.ts'
import { stopLine } from './text.ts'

/** A node reuses the results of its tests for this long. */
const PAUSE_MS = 1_000
/** How often it says what it is waiting for. */
const PROGRESS_MS = 15_000

export const okToStop = defineVerb({
  options: defineOptions({
    ...targetOptions,
    nsqds: {
      ...targetOptions.nsqds,
      doc: 'host:port of an nsqd to ask; the other nodes of its replicated cluster are asked too',
    },
    waitMs: duration({
      flag: 'wait',
      default: 0,
      min: 0,
      doc: 'keep asking for this long until the answer is yes; 0 to ask once',
    }),
    replacedHosts: textList({
      flag: 'replaced',
      doc: 'host of a machine that has been replaced at another address, and that the nodes test until they are restarted; their links to it are not judged',
    }),
  }),
  examples: ['', '--wait=10m --lookupd-http-address=lookup1:4161'],
  notes: [
    'The exit code is 0 if the cluster can do without any one machine now, and 1 if it cannot or if that could not be checked. Run it before you stop a machine, and again before the next. It finds the cluster as `tsq status` does, and stops nothing. See [what it checks](../operations.md#stopping-a-machine).',
  ],
  async run(call) {
    const { replacedHosts } = call.options
    const inspect = inspector(call, { wholeCluster: true, maxUnconsumedMs: 0, replacedHosts })
    const endMs = performance.now() + call.options.waitMs
    let reportedMs = -Infinity
    let answer = (await inspect()).okToStop
    while (!answer.ok && performance.now() < endMs) {
      if (performance.now() - reportedMs >= PROGRESS_MS) {
        call.warn(printable(`waiting: ${answer.reasons.join('; ')}`))
        reportedMs = performance.now()
      }
      await sleep(Math.max(Math.min(PAUSE_MS, endMs - performance.now()), 0))
      answer = (await inspect()).okToStop
    }
    if (call.options.json) printJson(answer)
    else print(printable(stopLine(answer, Infinity)))
    return answer.ok
  },
})
