// `tsq result` and `tsq watch`

import { duration } from '@tsq/daemon'
import { argument, currentIo, defineVerb, type Invocation, print } from '@tsq/daemon/command'
import { formatDuration, type JobFailure, type JobView } from '@tsq/protocol'

import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, withCluster } from '../common/nodes.ts'
import { counted, escaped, printable } from '../common/output.ts'
import { oneLine, withJsonReports } from '../common/reports.ts'
import { followJob, OUTAGE_MS } from './follow.ts'

interface Failure {
  readonly reason: JobFailure['reason'] | 'timeout'
  readonly detail: string
}

interface End {
  readonly job?: JobView | undefined
  readonly failure?: Failure | undefined
}

/** They begin above the codes that Node itself exits with. */
const EXIT_CODES: Readonly<Record<Failure['reason'], number>> = {
  timeout: 20,
  not_found: 21,
  dead: 22,
  cancelled: 23,
  replaced: 24,
  expired: 25,
  dropped: 26,
  invalid_result: 27,
  no_result: 28,
  unknown: 29,
}

const CODES_TEXT = Object.entries(EXIT_CODES)
  .map(([reason, code]) => `${code} \`${reason}\``)
  .join(', ')
const OUTAGE_NOTE = `The wait outlasts a restart of nsqd and a failover. The exit code is 1 if nsqd refuses the command, or if no nsqd can answer for the job for ${formatDuration(OUTAGE_MS)}.`

const options = {
  timeoutMs: duration({
    flag: 'timeout',
    default: 0,
    min: 0,
    doc: 'give up after this long, while the job goes on; 0 for no limit',
  }),
  ...clusterOptions,
}

const args = {
  ...channelArgs,
  id: argument('the id that the job was added with, or its message id'),
}

type Call = Invocation<typeof options, typeof args>

export const result = defineVerb({
  options,
  args,
  examples: ['reports workers report-7', 'reports workers report-7 --timeout=5m > report.json'],
  notes: [
    'It waits through the delays and retries of the job, and prints its result as one line of JSON, or nothing if the handler has returned nothing. The channel needs `keep_results`.',
    `If there is no result, standard error says why, and each [reason](../results.md#waiting-for-a-result) has an exit code: ${CODES_TEXT}.`,
    OUTAGE_NOTE,
    'With `--json` it prints an object with `id` and `state`, and with either `result` or `reason` and `detail`.',
  ],
  async run(call) {
    const end = await follow(call, 'result')
    if (call.options.json) print(jsonOf(call, end))
    else if (end.job?.result_json) print(oneLine(end.job.result_json))
    reportFailure(call, end)
  },
})

export const watch = defineVerb({
  options: { ...options, json: { ...options.json, doc: 'print each change as a line of JSON' } },
  args,
  isStreaming: true,
  examples: ['reports workers report-7', 'reports workers report-7 --json --timeout=1h'],
  notes: [
    'It prints the job, and then a line for each change of its state or its progress, until the job has ended. Changes that follow each other quickly may be skipped, but never the last one. To print the messages of a topic, use `tsq tail`.',
    'The exit code is 0 if the job has finished. Otherwise it is that of the reason, as for [`tsq result`](tsq-result.md).',
    OUTAGE_NOTE,
  ],
  async run(call) {
    const show = (update: End): void => {
      if (call.options.json) print(jsonOf(call, update))
      else if (update.job !== undefined) print(lineOf(update.job))
    }
    const end = await follow(call, 'changes', show)
    show(end)
    reportFailure(call, end)
  },
})

async function follow(
  call: Call,
  wanted: 'result' | 'changes',
  onChange?: (update: End) => void,
): Promise<End> {
  const { topic, channel, id } = call.args
  const { timeoutMs } = call.options
  const last = await withCluster(call, (cluster) =>
    followJob(cluster, { topic, channel, id, for: wanted }, { timeoutMs, onChange }),
  )
  const detail = `the job was not seen to end within ${formatDuration(timeoutMs)}`
  return last ?? { failure: { reason: 'timeout', detail } }
}

function reportFailure({ warn }: Call, { failure }: End): void {
  if (failure === undefined) return
  // The detail may quote a handler's error of several lines.
  warn(`${failure.reason}: ${failure.detail}`.split(/\r?\n/).map(printable).join('\n    '))
  currentIo().exitCode = EXIT_CODES[failure.reason]
}

function lineOf(job: JobView): string {
  const { state, outcome, due, attempts, error, progress_json: progress, result_json: json } = job
  const facts = [
    outcome === 'unknown' ? 'finished or removed' : state,
    ...(job.stopping === true ? ['stopping'] : []),
    ...(due === undefined ? [] : [`until ${new Date(due).toISOString()}`]),
    ...(job.children ? [`${job.children.ended} of ${job.children.total} children have ended`] : []),
    ...(attempts ? [counted(attempts, 'attempt')] : []),
    ...(error !== undefined && state === 'delayed' ? [`last error: ${printable(error)}`] : []),
    ...(progress ? [`progress: ${oneLine(progress)}`] : []),
    ...(json ? [`result: ${oneLine(json)}`] : []),
  ]
  return facts.join(', ')
}

function jsonOf(call: Call, { job, failure }: End): string {
  const facts = withJsonReports({
    id: call.args.id,
    state: job?.state,
    attempts: job?.attempts,
    due: job?.due === undefined ? undefined : new Date(job.due).toISOString(),
    error: job?.error,
    stopping: job?.stopping,
    children: job?.children,
    progressJson: job?.progress_json,
    resultJson: job?.result_json,
  })
  return escaped(JSON.stringify({ ...facts, ...failure }))
}
