import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { enumerate, type Outcome, OUTCOMES } from '@tsq/testing/file-faults'

import { LogOutput, MAX_WAITING_BYTES } from '../../src/log/log-output.ts'

const PIPE_OUTCOMES: readonly Outcome[] = [
  { name: 'a closed pipe', code: 'EPIPE', kinds: ['write'], failures: 1 },
  { name: 'a full pipe', code: 'EAGAIN', kinds: ['write'], failures: 1 },
  { name: 'a pipe that fills up', code: 'EAGAIN', kinds: ['write'], isShort: true, failures: 1 },
]

const format = (text: string): string => `<${text}>\n`

function wouldBlock(): never {
  throw Object.assign(new Error('EAGAIN'), { code: 'EAGAIN' })
}

test('the lines of a turn of the event loop are written together, in order', async () => {
  const written: string[] = []
  const output = new LogOutput((bytes) => (written.push(bytes.toString()), bytes.length))
  output.write('a\n', format)
  output.write('b\n', format)
  await turn()
  output.write('c\n', format)
  output.flush()
  assert.deepEqual(written, ['a\nb\n', 'c\n'])
})

test('whichever write fails, every line is written whole or counted in its place', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  await enumerate(
    (injector) => {
      const written: Buffer[] = []
      let isFailing = false
      const output = new LogOutput((bytes) => {
        isFailing = true
        const isShort = injector.call('write', 'log') === 'short'
        isFailing = false
        written.push(bytes.subarray(0, isShort ? Math.ceil(bytes.length / 2) : undefined))
        return written.at(-1)!.length
      })
      let logged = 0
      for (const count of [1, 3, 2, 1]) {
        for (let i = 0; i < count; i++) output.write(`línea ${logged++}\n`, format)
        output.flush()
      }
      if (isFailing && output.lostLines > 0) assert.match(output.problem!, /E[A-Z]+: .*, write/)

      const callsBefore = injector.calls.length
      for (let ms = 0; ms < 60_000; ms += 100) t.mock.timers.tick(100)
      assert.ok(injector.calls.length - callsBefore < 100, 'it retries about once a second')
      injector.repair()
      t.mock.timers.tick(1_000)

      let next = 0
      let reported = 0
      const lines = Buffer.concat(written).toString().split('\n')
      assert.equal(lines.pop(), '')
      for (const line of lines) {
        const lost = Number(/^<LOG: lost (\d+) lines? - E\w+: .*>$/.exec(line)?.[1] ?? 0)
        if (lost === 0) assert.equal(line, `línea ${next++}`)
        next += lost
        reported += lost
      }
      assert.deepEqual([next, output.lostLines, output.problem], [logged, reported, undefined])
    },
    [...OUTCOMES, ...PIPE_OUTCOMES],
  )
})

test('an output that nobody reads holds a limited number of bytes, and the newest line', () => {
  const line = `${'x'.repeat(9_999)}\n`
  let text: string | undefined
  const output = new LogOutput((bytes) => {
    if (text === undefined) wouldBlock()
    text += bytes.toString()
    return bytes.length
  })
  for (let count = 1; count <= 1_000; count++) {
    output.write(line, format)
    assert.ok((count - output.lostLines) * line.length <= MAX_WAITING_BYTES)
  }
  output.write('last\n', format)
  assert.equal(output.problem, 'the output is not being read')
  text = ''
  output.flush()
  const report = format(`LOG: lost ${output.lostLines} lines - the output is not being read`)
  assert.ok(text === `${report}${line.repeat(1_000 - output.lostLines)}last\n`)
})

test('an output that works loses nothing of a turn that exceeds the limit', () => {
  let total = 0
  const output = new LogOutput(({ length }) => ((total += length), length))
  for (let i = 0; i < 3; i++) output.write('x'.repeat(MAX_WAITING_BYTES + 1), format)
  output.flush()
  assert.deepEqual([total, output.lostLines], [3 * (MAX_WAITING_BYTES + 1), 0])
})

test('an output that takes nothing for five seconds is a problem before lines are lost', (t) => {
  const now = t.mock.method(performance, 'now', () => 0)
  const output = new LogOutput(wouldBlock)
  output.write('a\n', format)
  output.flush()
  assert.equal(output.problem, undefined)
  now.mock.mockImplementation(() => 5_000)
  assert.deepEqual([output.problem, output.lostLines], ['the output is not being read', 0])
})

test('at exit, a slow reader gets the last lines, and those of later exit handlers', () => {
  let calls = 0
  let text = ''
  const output = new LogOutput((bytes) => {
    if (calls++ % 2 === 0) wouldBlock()
    text += bytes.toString('utf8', 0, 1)
    return 1
  })
  output.write('a\n', format)
  output.finish()
  output.write('b\n', format)
  assert.equal(text, 'a\nb\n')
})
