import { formatDuration, parseRunTime, RUN_TIME_HEADER } from '@tsq/protocol'

/** The name, the priority and the limit on run time that `Queue` gives a job, as text for a listing. */
export function jobLabelsOf(headers: Readonly<Record<string, unknown>> = {}): string[] {
  const { name, '##priority': priority } = headers
  const runMs = parseRunTime(headers[RUN_TIME_HEADER])
  return [
    ...(typeof name === 'string' ? [`name ${name}`] : []),
    ...(typeof priority === 'string' || typeof priority === 'number'
      ? [`priority ${priority}`]
      : []),
    ...(runMs === undefined ? [] : [`max_run_time ${formatDuration(runMs)}`]),
  ]
}
