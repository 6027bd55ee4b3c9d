// `tsq status`

import { boolean, defineOptions, duration } from '@tsq/daemon'
import { CONNECTION, defineVerb, print, printJson } from '@tsq/daemon/command'

import { printable } from '../common/output.ts'
import { inspector, targetOptions } from './inspect.ts'
import { checkLines, reportLines } from './text.ts'

const options = defineOptions({
  ...targetOptions,
  wholeCluster: boolean({
    flag: 'whole-cluster',
    default: false,
    group: CONNECTION,
    doc: 'with --nsqd-http-address: also ask the other nodes of its replicated cluster',
  }),
  check: boolean({
    flag: 'check',
    default: false,
    doc: 'for cron and other monitors: print only what is wrong, and exit with code 0 only if the cluster is healthy',
  }),
  maxUnconsumedMs: duration({
    flag: 'max-unconsumed',
    default: 0,
    min: 0,
    doc: 'report an error for a topic or channel whose backlog has had no consumer for this long, and at least 10s; 0 for only a notice. The setting alert_after takes precedence',
  }),
  allNotices: boolean({
    flag: 'all',
    default: false,
    doc: 'print every node, replicated topic and notice; by default long lists and similar notices are summed up',
  }),
})

export const status = defineVerb({
  options,
  examples: [
    '',
    '--lookupd-http-address=lookup1:4161 --json',
    '--lookupd-http-address=lookup1:4161 --check',
  ],
  notes: [
    'It lists the nodes, NATS and the leaders of replicated topics, then every problem with its cause and the next step. Without an address or `--data`, it shows the cluster of `tsq up` in this folder, or else the one in `TSQ_CLI_*`, in the connection file or on the default ports of this machine.',
    'The last line starts with `healthy` only if there is no error or warning, every known node has answered, nothing was left unchecked and nothing keeps failing. The line before it has the answer of [`tsq ok-to-stop`](tsq-ok-to-stop.md).',
    'The exit code is 1 if there is an error or a warning, and 0 if there are only notices.',
    'With `--check`, the exit code is 0 only if the last line would start with `healthy`, and nothing is printed then, unless you add `--json`.',
  ],
  async run(call) {
    const { check, json, allNotices } = call.options
    if (check) call.ignore(['allNotices'], 'with --check')
    const report = await inspector(call, call.options)()
    const lines = check ? checkLines(report) : reportLines(report, allNotices)
    if (json) printJson(report)
    else if (lines.length > 0) print(...lines.map(printable))
    return check ? report.healthy : report.ok
  },
})
