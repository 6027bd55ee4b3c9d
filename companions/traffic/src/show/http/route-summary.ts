// The summary of HTTP traffic by route: as a table, as JSON and as an HTML page.

import type { Painter } from '@tsq/daemon/command'

import type { Routes, RouteStats } from '../../measure/routes.ts'
import { accountJson, lossesIn } from '../../pipeline/account-report.ts'
import { chart, escaped, MAX_ROWS, page, table } from '../html.ts'
import { safe, safeJson } from '../safe-text.ts'
import { headlineOf, limitedTable } from '../summary/summary-view.ts'
import { counted, nanoseconds, whole } from '../units.ts'
import type { Totals } from '../view.ts'
import { routeColumns, routeJson } from './route-table.ts'

export function routesText(routes: Routes, totals: Totals, paint: Painter): string[] {
  const rows = routes.busiest()
  return [headline(routes, totals), ...limitedTable(routeColumns(), withTotal(routes, rows), paint)]
}

export function routesJson(routes: Routes, { packets, bytes, lost, account }: Totals): string {
  const { total, connections, firstAt, lastAt } = routes
  const summary = {
    protocol: 'http',
    packets,
    bytes,
    lost_packets: lost,
    connections,
    duration_ns: nanoseconds(Math.max(0, lastAt - firstAt)),
    total: { ...routeJson(total), route: undefined },
    routes: routes.busiest().map(routeJson),
    account: account && accountJson(account),
  }
  return safeJson(JSON.stringify(summary, undefined, 2))
}

export function routesHtml(routes: Routes, totals: Totals): string {
  const rows = withTotal(routes, routes.busiest())
  const losses = totals.account === undefined ? [] : lossesIn(totals.account, 'http')
  return page('HTTP traffic', [
    `<h1>HTTP traffic</h1><p>${escaped(headline(routes, totals).replaceAll('  ', ' · '))}</p>`,
    ...losses.map((loss) => `<p class="wrong">${escaped(safe(loss))}</p>`),
    table(routeColumns(), rows),
    rows.length > MAX_ROWS ? `<p>and ${whole(rows.length - MAX_ROWS)} more</p>` : '',
    ...rows.slice(0, MAX_ROWS).map(({ route, latency }) => chart(safe(route), latency, 'request')),
  ])
}

function headline(routes: Routes, totals: Totals): string {
  return `${counted(routes.total.count, 'request')}  ${headlineOf(routes, totals)}`
}

function withTotal({ total }: Routes, rows: readonly RouteStats[]): readonly RouteStats[] {
  return rows.length > 1 ? [total, ...rows] : rows
}
