// Prometheus metrics, evaluated on each scrape.

import { HttpReply } from './http/reply.ts'
import type { Route } from './http/routes/routes.ts'
import { logLosses } from './log/standard-streams.ts'
import { processStats } from './process/process-stats.ts'

/** One sample: a value for each label, and the measurement. */
export type MetricSample<T = number> = readonly [labels: readonly string[], value: T]

/** The description of a metric. */
interface Metric<T = number> {
  readonly name: string
  readonly help: string
  readonly labelNames?: readonly string[]
  /** Returns the value alone where there are no labels. */
  readonly read: () => T | Iterable<MetricSample<T>>
}

/** What the manual says of a metric. */
export interface MetricDescription extends Omit<Metric, 'read'> {
  readonly type: 'gauge' | 'counter' | 'histogram'
}

/** A collection of measured durations. */
export interface Durations {
  readonly count: number
  readonly sumMs: number
  /** How many durations are within each of the bounds. */
  countsUpTo(boundsMs: readonly number[]): readonly number[]
}

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'
const MS_PER_SECOND = 1_000
/** The buckets of histograms: from half a millisecond to an hour. */
const BOUNDS_SECONDS = [0.0005, 0.001, 0.005, 0.01, 0.025, 0.1, 0.25, 0.5, 1, 5, 10, 60, 600, 3600]
const BOUNDS_MS = BOUNDS_SECONDS.map((seconds) => seconds * MS_PER_SECOND)

/** The content of `GET /metrics`, in Prometheus' text format. */
export class Metrics {
  readonly descriptions: MetricDescription[] = []
  readonly #metrics: (() => Iterable<string>)[] = []

  gauge(metric: Metric): void {
    this.descriptions.push({ ...metric, type: 'gauge' })
    this.#metrics.push(() => plainLines('gauge', metric))
  }

  counter(metric: Metric): void {
    this.descriptions.push({ ...metric, type: 'counter' })
    this.#metrics.push(() => plainLines('counter', metric))
  }

  histogram(metric: Metric<Durations>): void {
    this.descriptions.push({ ...metric, type: 'histogram' })
    this.#metrics.push(() => histogramLines(metric))
  }

  /** Metrics that every process has, under the names that Prometheus clients use. */
  addProcess(): void {
    const startSeconds = Date.now() / MS_PER_SECOND - process.uptime()
    this.gauge({
      name: 'process_start_time_seconds',
      help: 'process start time in Unix seconds',
      read: () => startSeconds,
    })
    this.counter({
      name: 'process_cpu_seconds_total',
      help: 'user and system CPU time',
      read: () => processStats().cpuSeconds,
    })
    this.gauge({
      name: 'process_resident_memory_bytes',
      help: 'resident memory',
      read: () => processStats().residentBytes,
    })
    this.gauge({
      name: 'nodejs_heap_size_used_bytes',
      help: 'JavaScript heap in use',
      read: () => processStats().heapBytes,
    })
    this.counter({
      name: 'process_log_lines_lost_total',
      help: 'log lines that could not be written',
      read: () => logLosses().lostLines,
    })
  }

  /** Yields the text a line or two at a time. Each metric is read lazily. */
  *lines(): Generator<string> {
    let isFirst = true
    for (const lines of this.#metrics) {
      if (!isFirst) yield '\n'
      isFirst = false
      yield* lines()
    }
  }

  route(): Route {
    return {
      method: 'GET',
      path: '/metrics',
      quiet: true,
      handle: () => new HttpReply({ contentType: METRICS_TYPE, body: [...this.lines()].join('') }),
    }
  }
}

function* plainLines(type: 'gauge' | 'counter', metric: Metric): Generator<string> {
  const { name, labelNames = [] } = metric
  yield heading(type, metric)
  for (const [texts, value] of samplesOf(metric)) {
    yield `${name}${labels(labelNames, texts)} ${value}\n`
  }
}

function* histogramLines(metric: Metric<Durations>): Generator<string> {
  const { name, labelNames = [] } = metric
  yield heading('histogram', metric)
  for (const [texts, measured] of samplesOf(metric)) {
    const bucket = (bound: string, count: number): string =>
      `${name}_bucket${labels([...labelNames, 'le'], [...texts, bound])} ${count}\n`
    for (const [i, count] of measured.countsUpTo(BOUNDS_MS).entries()) {
      yield bucket(String(BOUNDS_SECONDS[i]), count)
    }
    yield bucket('+Inf', measured.count)
    const labelled = labels(labelNames, texts)
    yield `${name}_sum${labelled} ${measured.sumMs / MS_PER_SECOND}\n`
    yield `${name}_count${labelled} ${measured.count}\n`
  }
}

function heading(type: string, { name, help }: Metric<unknown>): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
}

function samplesOf<T extends number | Durations>({ read }: Metric<T>): Iterable<MetricSample<T>> {
  const found = read()
  return typeof found === 'object' && Symbol.iterator in found ? found : [[[], found]]
}

function labels(names: readonly string[], texts: readonly string[]): string {
  if (names.length === 0) return ''
  return `{${names.map((name, i) => `${name}="${escaped(texts[i] ?? '')}"`).join(',')}}`
}

function escaped(text: string): string {
  return /[\\"\n]/.test(text)
    ? text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
    : text
}
