// What an HTTP replay prints before, during and after its run, and its HTML page.

import { type Column, type Painter, tableLines } from '@tsq/daemon/command'

import { chart, escaped, MAX_ROWS, page, table } from '../../show/html.ts'
import { safe } from '../../show/safe-text.ts'
import { counted, duration, size, whole } from '../../show/units.ts'
import { SHARED } from '../baseline/failure.ts'
import { clockLines, latenessLine } from '../report.ts'
import { elsewhereOf, entriesOf, type Entry } from './entries.ts'
import type { PlanCounts, Planner } from './planner.ts'
import type { Finding, Results, RouteResults } from './results.ts'

const ROUTE: Column<RouteResults> = { name: 'route', isText: true, of: ({ route }) => safe(route) }
const REQUESTS: Column<RouteResults> = { name: 'requests', of: ({ requests }) => whole(requests) }

export interface Outcome {
  readonly planner: Planner
  readonly results: Results
  /** False with --speed=max, where nothing is late. */
  readonly isTimed: boolean
}

/** Such as `120 requests, 7 of them writing (5 POST, 2 DELETE)`. */
export function requestsLine({ requests, writing }: PlanCounts, rounds = 1): string {
  const total = writing.values().reduce((sum, count) => sum + count, 0) * rounds
  const methods = [...writing].map(([method, count]) => `${whole(count * rounds)} ${method}`)
  const writes = total === 0 ? 'none' : whole(total)
  const list = total === 0 ? '' : ` (${methods.join(', ')})`
  return `${counted(requests * rounds, 'request')}, ${writes} of them writing${list}`
}

/** How the requests that are sent differ from the recorded ones. */
export function changeLines(counts: PlanCounts, rounds = 1): string[] {
  const changes: readonly (readonly [string, number])[] = [
    ['without their masked headers (--set-header supplies others)', counts.withoutCredentials],
    ['with *** in place of a body that was masked entirely', counts.withMaskedBody],
    [
      'with *** in place of masked fields (--credentials and --set-field supply values)',
      counts.withMaskedFields,
    ],
    [
      'without the supplied credentials, as writes that were recorded with 401',
      counts.withoutSupplied,
    ],
    ['without the supplied password, as logins that failed when recorded', counts.failedLogins],
    ['without their trailers', counts.withoutTrailers],
    ['as HTTP/1.1 instead of 1.0', counts.asNewerVersion],
  ]
  const lines = changes.flatMap(([how, count]) =>
    count === 0 ? [] : [`requests ${how}: ${whole(count * rounds)}`],
  )
  if (counts.unfilled.size > 0) lines.push(`fields left as ***: ${[...counts.unfilled].join(', ')}`)
  return lines
}

export function httpProgress({ results, isTimed }: Outcome, open: number): string {
  const { counts, total, comparer, lateNow } = results
  return [
    `${whole(counts.answered)} answered`,
    `${whole(open)} waiting`,
    ...(total.failed > 0 ? [`${whole(total.failed)} failed`] : []),
    ...(comparer === undefined ? [] : [`${whole(total.differing)} different`]),
    ...(isTimed ? [`${duration(lateNow)} late now`] : []),
  ].join(', ')
}

/** @param time how long it would take */
export function httpForecast(planner: Planner, results: Results, time: string): string {
  const columns: Column<RouteResults>[] = [
    ROUTE,
    REQUESTS,
    { name: 'size', of: ({ bytes }) => size(bytes) },
  ]
  const lines = [
    ...tableLines(columns, results.routes.slice(0, MAX_ROWS)),
    ...moreRoutes(results.routes),
    '',
    `${requestsLine(planner.counts)}, ${time}`,
    ...planLines(planner),
  ]
  return `${lines.join('\n')}\n`
}

export function httpReport(outcome: Outcome, paint: Painter): string {
  const { results } = outcome
  const { routes } = results
  const sides = sidesOf(results)
  const lines = [
    ...tableLines(columnsOf(results), rowsOf(results), paint),
    ...moreRoutes(routes),
    ...[...entriesOf(routes)]
      .slice(0, MAX_ROWS)
      .flatMap(([route, entries]) => [
        '',
        paint(headingOf(route), 'red'),
        ...entries.flatMap((entry) => [
          `  ${safe(entry.group)}: ${counted(entry.count, 'response')}, such as ${exampleOf(entry)}`,
          `    ${entry.group.endsWith(SHARED) ? 'recorded' : sides[0]}  ${safe(entry.recorded)}`,
          `    ${sides[1]}  ${safe(entry.replayed)}`,
          ...elsewhereOf(entry).map((line) => `    ${line}`),
        ]),
      ]),
    '',
    ...summaryLines(outcome),
  ]
  return `${lines.join('\n')}\n`
}

export function httpReportHtml(outcome: Outcome): string {
  const { results } = outcome
  const sides = sidesOf(results)
  const entries = entriesOf(results.routes)
  const columns: Column<Entry>[] = [
    { name: 'difference', isText: true, of: ({ group }) => safe(group) },
    { name: 'responses', of: ({ count }) => whole(count) },
    {
      name: sides[0],
      isText: true,
      of: ({ group, recorded }) =>
        safe(group.endsWith(SHARED) ? `recorded: ${recorded}` : recorded),
    },
    { name: sides[1], isText: true, of: ({ replayed }) => safe(replayed) },
    { name: 'first', isText: true, of: exampleOf },
    { name: 'elsewhere', isText: true, of: (entry) => elsewhereOf(entry).join('; ') },
  ]
  const sections = results.routes
    .slice(0, MAX_ROWS)
    .flatMap((route) => [
      route.differing > 0
        ? `<h2 class="wrong">${escaped(headingOf(route))}</h2>`
        : `<h2>${escaped(safe(route.route))}</h2>`,
      table(columns, entries.get(route) ?? []),
      chart('recorded latency', route.recorded, 'request', route.replayed),
      chart('replayed latency', route.replayed, 'request', route.recorded),
    ])
  return page('HTTP replay', [
    '<h1>HTTP replay</h1>',
    `<p>${summaryLines(outcome).map(escaped).join('<br>')}</p>`,
    table(columnsOf(results), rowsOf(results)),
    ...moreRoutes(results.routes).map((line) => `<p>${line}</p>`),
    ...sections,
  ])
}

function columnsOf({ comparer }: Results): Column<RouteResults>[] {
  const differing: Column<RouteResults> = { name: 'different', of: (one) => whole(one.differing) }
  const latencies = Object.entries({ p50: 0.5, p99: 0.99 }).flatMap(([name, share]) =>
    (['recorded', 'replayed'] as const).map((side) => ({
      name: `${name} ${side}`,
      of: (route: RouteResults) => duration(route[side].quantile(share)),
    })),
  )
  return [
    ROUTE,
    REQUESTS,
    ...(comparer === undefined ? [] : [differing]),
    { name: '5xx', of: ({ serverErrors }) => whole(serverErrors) },
    { name: 'failed', of: ({ failed }) => whole(failed) },
    ...latencies,
  ]
}

function rowsOf({ routes, total }: Results): RouteResults[] {
  return (routes.length > 1 ? [total, ...routes] : routes).slice(0, MAX_ROWS)
}

function moreRoutes({ length }: readonly RouteResults[]): string[] {
  return length < MAX_ROWS ? [] : [`${counted(length, 'route')} in all; --route joins them`]
}

function headingOf({ route, differing, requests }: RouteResults): string {
  return `${safe(route)}: ${whole(differing)} of ${whole(requests)} different`
}

function sidesOf({ noise }: Results): readonly [string, string] {
  return [noise === undefined ? 'recorded' : 'baseline', 'replayed']
}

function exampleOf({ request, at, group, place }: Finding): string {
  const where = place !== group && place.startsWith('$') ? `, in ${place}` : ''
  const time = new Date(at / 1_000).toJSON()
  return safe(`${request} at ${time}${where}`)
}

function planLines({ counts, clock, unused }: Planner): string[] {
  const { recorded, leftOut, reasons, outOfOrder } = counts
  return [
    `${whole(recorded)} recorded, ${whole(leftOut)} left out`,
    ...[...reasons].map(([why, count]) => `left out because ${why}: ${whole(count)}`),
    ...changeLines(counts),
    ...unused.map((line) => safe(line)),
    ...clockLines(clock, outOfOrder),
  ]
}

/** `a=b` and `a=c` become `a=b,c`. A side with a route stays by itself. */
function withJoinedLinks(advice: ReadonlyMap<string, number>): Iterable<readonly [string, number]> {
  const bySource = new Map<string, readonly [string, number]>()
  for (const [text, count] of advice) {
    const [, source = text, use] = /^(--link='[^=]+=)([\w-]+)'/.exec(text) ?? []
    const [known, sum = 0] = bySource.get(source) ?? []
    bySource.set(source, [known?.replace("', ", `,${use}', `) ?? text, sum + count])
  }
  return bySource.values()
}

function summaryLines({ planner, results, isTimed }: Outcome): string[] {
  const { counts, errors, comparer, total, lateness, tookMs } = results
  const rate = (counts.answered / tookMs) * 1_000 || 0
  const lines = [
    ...planLines(planner),
    `${whole(counts.answered)} answered in ${duration(tookMs * 1_000)}, ${whole(rate)} per second`,
    ...(isTimed && lateness.count > 0 ? [latenessLine(lateness)] : []),
    ...(counts.dropped > 0 ? [`dropped as too late: ${whole(counts.dropped)}`] : []),
    ...[...errors].map(([what, count]) => `${safe(what)}: ${whole(count)}`),
    ...(results.correlation?.lines ?? []).map((line) => safe(line)),
    ...(results.noise?.lines ?? []).map((line) => safe(line)),
    ...[...results.notReplayable].map(
      ([label, count]) =>
        `not replayable, because no recorded login gave the session: ${safe(label)} in ${counted(count, 'request')}`,
    ),
    ...(results.uncertainCount > 0
      ? [
          'the target refused those credentials; --baseline shows whether the unchanged version does too',
        ]
      : []),
    ...[...withJoinedLinks(results.advice)].map(
      ([what, count]) => `try ${safe(what)}: ${counted(count, 'response')}`,
    ),
  ]
  if (comparer === undefined) return lines
  const { compared, omissions, notes } = comparer
  const skipped = results.acceptsUnreplayable
    ? results.unreplayableCount
    : results.notReplayableCount
  const lacking = results.divergence?.count ?? 0
  return [
    ...lines,
    ...[...omissions.counts].map(([what, count]) => `${safe(what)}: ${whole(count)}`),
    ...notes.map((line) => safe(line)),
    `${counted(compared - skipped, 'response')} compared, ${whole(total.differing)} different${skipped > 0 ? `, ${whole(skipped)} not replayable` : ''}${lacking > 0 ? `, ${whole(lacking)} with parts not compared` : ''}`,
  ]
}
