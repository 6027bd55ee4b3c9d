// `tsq sniff --protocol=http`: HTTP exchanges, live or from a capture.

import { painterFor, tableLines } from '@tsq/daemon/command'

import type { ExchangeFilter } from '../filter/exchange-filter.ts'
import type { Exchange } from '../http/exchange.ts'
import type { Masking } from '../http/masking.ts'
import { type RouteOf, routesWith } from '../http/route.ts'
import { routeMetrics } from '../measure/prometheus.ts'
import { Routes } from '../measure/routes.ts'
import { maskingFor, printedTooEarly } from '../record/http/file-masking.ts'
import { exchangeJson, exchangeText } from '../show/http/exchange-line.ts'
import { routesHtml, routesJson, routesText } from '../show/http/route-summary.ts'
import { routeColumns } from '../show/http/route-table.ts'
import { LiveTable } from '../show/live-table.ts'
import { counted } from '../show/units.ts'
import type { View } from '../show/view.ts'
import type { Sniffing } from './main.ts'
import type { Printer } from './printer.ts'
import { type Request, showsBodies } from './request.ts'
import { terminalOf } from './views.ts'

/** A compressed body must be whole to be shown. */
const SHOWN_BODY_BYTES = 1 << 20

export async function httpSniffing(
  request: Request<ExchangeFilter>,
  printer: Printer,
): Promise<Sniffing> {
  const { verb, files, filter, values } = request
  const routeOf = routesWith(values.routes)
  const showsExchanges = verb !== 'summary' && verb !== 'top'
  const masking = await maskingFor(values, showsExchanges ? files : [], { isStored: false })
  const view = viewFor(request, routeOf, masking, printer)
  const measured = new Routes(routeOf)
  const shownBytes = showsBodies(request) ? Math.min(SHOWN_BODY_BYTES, values.maxBodyBytes) : 0
  let hasMatch = false
  return {
    view,
    keptBytes: filter?.needsBody === true ? values.maxBodyBytes : shownBytes,
    listener: {
      onExchange(exchange) {
        if (filter !== undefined && !filter.accepts(exchange)) return
        hasMatch = true
        view.event(exchange)
        if (values.metricsAddress !== '') measured.add(exchange)
      },
    },
    metrics: () => routeMetrics(measured),
    hints(pipeline) {
      if (pipeline.account.messages === 0) return [`no requests: ${pipeline.whyNoMessages()}`]
      if (!hasMatch) return [`no exchange matches the filter ${filter!.text}`]
      return [
        ...(showsBodies(request) ? masking.report : masking.repeatWarnings),
        ...printedTooEarly(masking, 'tsq record'),
      ]
    },
  }
}

function viewFor(
  { verb, subject, values }: Request<ExchangeFilter>,
  routeOf: RouteOf,
  masking: Masking,
  printer: Printer,
): View<Exchange> {
  const paint = painterFor()
  let routes = new Routes(routeOf)
  const event = (exchange: Exchange): void => routes.add(exchange)
  if (verb === 'summary') {
    return {
      event,
      end(totals) {
        if (values.html) printer.line(routesHtml(routes, totals))
        else if (values.json) printer.line(routesJson(routes, totals))
        else for (const line of routesText(routes, totals, paint)) printer.line(line)
      },
    }
  }
  if (verb === 'top') {
    const table = new LiveTable(terminalOf(printer), () => Date.now() * 1_000)
    return {
      event,
      refresh: ({ lost }) =>
        table.refresh((seconds, room) => {
          const rows = routes.busiest().slice(0, room)
          routes = new Routes(routeOf)
          const losses = lost > 0 ? paint(`${counted(lost, 'packet')} lost`, 'red') : ''
          return [...tableLines(routeColumns(seconds), rows, paint), losses]
        }),
    }
  }
  const number = Number(subject.replace('#', ''))
  return {
    event(given) {
      if (verb === 'conn' && given.connection.number !== number) return
      const exchange = masking.apply(given)
      printer.line(
        values.json
          ? exchangeJson(exchange, routeOf(exchange.request), values.maxShownBytes)
          : exchangeText(exchange, paint, values.maxShownBytes),
      )
    },
  }
}
