// A node:test reporter that writes the outcome of each file as a line of JSON.

import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

import { readUsage, type Usage } from './usage.ts'

/** The name of an empty test that separates the files of one process. */
export const NEXT_FILE = '(next file)'

export interface Failure {
  readonly name: string
  readonly error: string
}

export interface Report extends Usage {
  /** Since the start of the process, as is the usage. */
  readonly seconds: number
  passed: number
  /** The reason of each skipped test. */
  readonly skips: string[]
  readonly failures: Failure[]
}

const readings: Pick<Report, keyof Usage | 'seconds'>[] = []

/** Call when a file has ended. The reporter hears of that only later, if the next tests do not yield. */
export function noteEndOfFile(): void {
  readings.push({ ...readUsage(), seconds: process.uptime() })
}

export function emptyReport(): Report {
  return { passed: 0, skips: [], failures: [], seconds: 0, cpuSeconds: 0, starvedSeconds: 0 }
}

function record(report: Report, event: TestEvent): void {
  if (event.type !== 'test:pass' && event.type !== 'test:fail') return
  const { name, skip, todo, details } = event.data
  const isSuite = details.type === 'suite'
  const fail = (error: string): void => void report.failures.push({ name, error })
  if (todo) fail('a todo test hides its failure: fix or remove it')
  else if (event.type === 'test:fail') {
    const { error } = event.data.details
    const isEcho = isSuite && 'failureType' in error && error.failureType === 'subtestsFailed'
    if (!isEcho) fail(inspect(error.cause ?? error))
  } else if (isSuite) {
    if (skip) fail('a skipped suite hides its tests: use skipEach from @tsq/testing')
  } else if (skip === true) fail('skipped without a reason: say what the test requires')
  else if (skip) report.skips.push(skip)
  else report.passed += 1
}

export default async function* reporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let report = emptyReport()
  const line = (): string => `${JSON.stringify({ ...report, ...readings.shift() })}\n`
  for await (const event of events) {
    if (event.type === 'test:pass' && event.data.name === NEXT_FILE) {
      yield line()
      report = emptyReport()
    } else record(report, event)
  }
  noteEndOfFile()
  yield line()
}
