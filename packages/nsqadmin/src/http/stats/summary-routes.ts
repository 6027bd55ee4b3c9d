// Routes served from the last samples. They put no load on the nodes, however many users are watching.

import { goJson, HttpError, HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'

import type { Absences, History as HistoryResponse } from '../../api.ts'
import type { Gatekeeper } from '../../auth/gatekeeper.ts'
import type { History } from '../../history/history.ts'
import type { Field, HistorySeries } from '../../history/series.ts'
import { absencesOf } from '../../sampler/absences.ts'
import type { Sampler } from '../../sampler/sampler.ts'
import { nodeSummaries, overview, topicDetail, topicSummaries } from '../../sampler/views.ts'
import { channelIn, topicIn } from '../params.ts'

interface SummaryContext {
  readonly sampler: Sampler
  readonly history: History
  readonly gatekeeper: Gatekeeper
}

export function summaryRoutes({ sampler, history, gatekeeper }: SummaryContext): Route[] {
  const get = (path: string, respond: (request: HttpRequest) => object): Route => ({
    method: 'GET',
    path: `/api/${path}`,
    quiet: true,
    guard: (request) => void gatekeeper.mayRead(request),
    handle: async (request) => {
      await sampler.first()
      return respond(request)
    },
  })
  const shared = new ResponseCache(sampler)
  return [
    get('overview', () => shared.get('overview', () => overview(sampler))),
    get('summary/topics', () => shared.get('topics', () => topicSummaries(sampler))),
    get('summary/topics/:topic', ({ params }) => {
      const detail = topicDetail(sampler, topicIn(params['topic']))
      if (detail === undefined) throw new HttpError(404, 'TOPIC_NOT_FOUND')
      return detail
    }),
    get('summary/nodes', () => shared.get('nodes', () => nodeSummaries(sampler))),
    get('summary/absent', () =>
      shared.get('absent', (): Absences => ({ nodes: absencesOf(sampler) })),
    ),
    get('history', ({ query }) => {
      const range = rangeIn(query.get('range'))
      const series = seriesFor(history, query.get('topic'), query.get('channel'), query.get('node'))
      const make = (): HistoryResponse => historyResponse(history, sampler.sampledAt, range, series)
      // Cache only the responses that many requests share.
      if (series === undefined) return shared.get(`no history ${range}`, make)
      return series === history.cluster ? shared.get(`history ${range}`, make) : make()
    }),
  ]
}

/** Caches popular responses, so that each is built and compressed once per sample. */
class ResponseCache {
  readonly #sampler: Sampler
  readonly #replies = new Map<string, HttpReply>()
  #sampledAt = -1

  constructor(sampler: Sampler) {
    this.#sampler = sampler
  }

  get(name: string, make: () => object): HttpReply {
    const { sampledAt } = this.#sampler
    if (this.#sampledAt !== sampledAt) this.#replies.clear()
    this.#sampledAt = sampledAt
    return this.#replies.getOrInsertComputed(
      name,
      () => new HttpReply({ contentType: JSON_TYPE, body: goJson(make()) }),
    )
  }
}

function rangeIn(range = '1h'): '1h' | '24h' {
  if (range !== '1h' && range !== '24h') throw new HttpError(400, 'INVALID_ARG_RANGE')
  return range
}

function historyResponse(
  history: History,
  sampledAt: number,
  range: '1h' | '24h',
  series: HistorySeries | undefined,
): HistoryResponse {
  const { resolution, quantiles } = (series ?? history.cluster).recorder(range)
  const { stepMs, points } = resolution
  const recorder = series?.recorder(range)
  const none = (): (number | null)[] => Array.from({ length: points }, () => null)
  const values = (field: Field): (number | null)[] =>
    recorder === undefined ? none() : recorder.series(field, sampledAt)
  return {
    start: (Math.floor(sampledAt / stepMs) - points + 1) * stepMs,
    step: stepMs,
    depth: values('depth'),
    in_flight: values('in_flight'),
    deferred: values('deferred'),
    publish: values('publish'),
    deliver: values('deliver'),
    finish: values('finish'),
    requeue: values('requeue'),
    timeout: values('timeout'),
    latency:
      recorder === undefined
        ? {}
        : Object.fromEntries(
            quantiles.map((quantile) => [quantile, recorder.latencySeries(quantile, sampledAt)]),
          ),
    message:
      recorder === undefined
        ? 'WARNING: no history: the series is new, unknown or beyond --max-history-series'
        : '',
  }
}

function seriesFor(
  history: History,
  topic: string | undefined,
  channel: string | undefined,
  node: string | undefined,
): HistorySeries | undefined {
  if (node !== undefined && node !== '') return history.find('node', node)
  if (topic === undefined || topic === '') return history.cluster
  const name = topicIn(topic)
  if (channel === undefined || channel === '') return history.find('topic', name)
  return history.find('channel', `${name}/${channelIn(channel)}`)
}
