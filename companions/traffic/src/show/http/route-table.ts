import type { Column } from '@tsq/daemon/command'

import type { RouteStats } from '../../measure/routes.ts'
import { safe } from '../safe-text.ts'
import { duration, nanoseconds, size, whole } from '../units.ts'

const QUANTILES = { p50: 0.5, p90: 0.9, p99: 0.99 }

/** @param seconds if given, counts are shown per second */
export function routeColumns(seconds?: number): Column<RouteStats>[] {
  const per = seconds === undefined ? '' : '/s'
  const count = (name: string, of: (stats: RouteStats) => number): Column<RouteStats> => ({
    name: name + per,
    of: (stats) => whole(of(stats) / (seconds ?? 1)),
  })
  return [
    { name: 'route', isText: true, of: ({ route }) => safe(route) },
    count('requests', (stats) => stats.count),
    ...[2, 3, 4, 5].map((digit) => count(`${digit}xx`, (stats) => stats.inClass(digit))),
    count('no response', ({ unanswered }) => unanswered),
    ...Object.entries(QUANTILES).map(([name, share]) => ({
      name,
      of: ({ latency }: RouteStats) => duration(latency.quantile(share)),
    })),
    { name: 'max', of: ({ latency }) => duration(latency.quantile(1)) },
    { name: `in${per}`, of: ({ requestBytes }) => size(Math.round(requestBytes / (seconds ?? 1))) },
    {
      name: `out${per}`,
      of: ({ responseBytes }) => size(Math.round(responseBytes / (seconds ?? 1))),
    },
  ]
}

/** The field names are a public interface. */
export function routeJson(stats: RouteStats): object {
  const shares = Object.entries({ ...QUANTILES, max: 1 })
  return {
    route: stats.route,
    requests: stats.count,
    statuses: Object.fromEntries(stats.statuses),
    unanswered: stats.unanswered,
    incomplete: stats.incomplete,
    request_bytes: stats.requestBytes,
    response_bytes: stats.responseBytes,
    latency_ns: Object.fromEntries(
      shares.map(([name, share]) => [name, nanoseconds(stats.latency.quantile(share))]),
    ),
  }
}
