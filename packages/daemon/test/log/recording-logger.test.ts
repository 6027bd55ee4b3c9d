import assert from 'node:assert/strict'
import { test } from 'node:test'

import { createLogger, RecentWarnings, RecordingLogger, silentLogger } from '../../src/index.ts'

const HOUR_MS = 3_600_000

function recording(target = silentLogger()) {
  const time = { nowMs: 0 }
  const logger = new RecordingLogger(target, new RecentWarnings(() => time.nowMs))
  const shown = () =>
    logger.recent.lines.map(({ level, count, text }) => `${count} ${level} ${text}`)
  return { logger, time, shown }
}

test('warnings and errors are counted for an hour, whatever the log level is', () => {
  const { logger, time, shown } = recording()
  logger.info('started')
  logger.warn('shard 1 is slow')
  logger.warn('shard 12 is slow')
  logger.error('bad magic', { about: 'client' })
  logger.child({ topic: 't' }).fatal('crashed', { err: new Error('why\n    at stack') })
  time.nowMs = HOUR_MS - 1
  assert.deepEqual(shown(), ['2 warn shard 12 is slow', '1 error TOPIC(t): crashed - why'])
  time.nowMs = HOUR_MS
  assert.deepEqual(shown(), [])
})

test('a state is shown for exactly as long as it lasts', () => {
  const { logger, time, shown } = recording()
  let isBroken = true
  logger.error('cannot reload', { lasts: () => isBroken })
  time.nowMs = 24 * HOUR_MS
  assert.deepEqual(shown(), ['1 error cannot reload'])
  isBroken = false
  assert.deepEqual(shown(), [])
})

test('a flood is bounded, and displaces no other sort of line', () => {
  const { logger, shown } = recording()
  logger.warn('first')
  for (let i = 1; i < 1_000; i++) logger.warn('x '.repeat(i), { about: 'input' })
  assert.equal(shown().length, 11)
  assert.equal(shown()[0], '1 warn first')
  assert.ok(shown().every((line) => line.length < 520))
})

test('a line is kept up to 500 characters', () => {
  const longest = `${'word '.repeat(99)}whole`
  for (const [text, kept] of [
    [longest, longest],
    [`${longest}r`, `${'word '.repeat(99)}…`],
  ] as const) {
    const { logger, shown } = recording()
    logger.warn(text)
    assert.deepEqual(shown(), [`1 warn ${kept}`])
  }
})

test('secrets in URLs are not kept', () => {
  const { logger, shown } = recording()
  logger.error('GET /pub?secret=hunter2 and nats://hunter2@host failed')
  assert.deepEqual(shown(), ['1 error GET /pub?secret=xxx and nats://xxx:xxx@host failed'])
})

test('the note for status reaches neither the log nor the given logger', (t) => {
  const lines: string[] = []
  const target = createLogger({ destination: { write: (line) => void lines.push(line) } })
  target.warn('text', { about: 'disk', file: 'f' })
  assert.match(lines[0]!, / WARNING: text file=f\n$/)
  const warn = t.mock.method(target, 'warn')
  recording(target).logger.warn('text', { about: 'disk', lasts: () => true })
  assert.deepEqual(warn.mock.calls[0]!.arguments, ['text'])
})
