import { formatDuration, isFallbackId, parseRunTime, RUN_TIME_HEADER } from '@tsq/protocol'

/** A message's header `##id`, unless a library has made it up. Such an id may not find the message. */
export function chosenIdOf(header: unknown): string | undefined {
  if (typeof header !== 'string') return undefined
  return isFallbackId(Buffer.from(header), 0, header.length) ? undefined : header
}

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
