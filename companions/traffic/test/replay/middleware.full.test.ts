import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { publishLine } from '../../src/record/publish-line.ts'
import { readLines } from '../../src/record/read-lines.ts'
import { PUBLISH_LINES } from '../../src/replay/nsq/input.ts'
import { Middleware } from '../../src/replay/middleware.ts'
import type { Publishes } from '../../src/replay/source/ordered.ts'
import { each, publish } from './support/recorded.ts'

const THREE = [1, 2, 3].map((n) => publish(n, n))

async function through(
  command: string,
  input = each(THREE),
  timeoutMs = 60_000,
): Promise<string[]> {
  using middleware = new Middleware(command, PUBLISH_LINES, timeoutMs, assert.fail)
  const bodies: string[] = []
  for await (const run of middleware.apply(input)) {
    bodies.push(...run.map(({ publish: { body } }) => body.toString()))
  }
  return bodies
}

test('a program changes, drops and repeats publishes', async () => {
  const bodies = await through(`sed -e '/message 2/d' -e 's/message 3/third/p'`)
  assert.deepEqual(bodies, ['message 1', 'third', 'third'])
})

test('a program may buffer more than a pipe holds, or stop reading', async () => {
  const many = Array.from({ length: 3_000 }, (_, n) => publish(n + 1, n))
  assert.equal((await through('sort', each(many))).length, 3_000)
  assert.deepEqual(await through('head -n 1', each(many)), ['message 1'])
})

test('a program that fails, stalls or prints something else is an error', async () => {
  await assert.rejects(through('cat; exit 3'), /--middleware: "cat; exit 3" exited with 3/)
  await assert.rejects(through('echo {}'), /--middleware: line 1: "topic" is missing/)
  await assert.rejects(through('sleep 600', each(THREE), 20), /neither reads nor writes/)
})

async function* failing(): Publishes {
  yield THREE
  throw new Error('refused by the guard')
}

test('an input error is not blamed on the program', async () => {
  await assert.rejects(through('cat', failing()), { message: 'refused by the guard' })
})

test('any body survives a line of JSON, however the stream is split', async () => {
  const text = fc.string({ unit: 'binary' }).map((rest) => Buffer.from(`\ufeff${rest}`))
  const bodies = fc.array(
    fc.oneof(
      text,
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    ),
  )
  await fc.assert(
    fc.property(bodies, fc.nat(), async (given, cut) => {
      const lines = Buffer.from(
        given.map((body, n) => publishLine(publish(n, n, { body }))).join('\r\n'),
      )
      const at = cut % (lines.length + 1)
      const read: Buffer[] = []
      for await (const records of readLines(
        Readable.from([lines.subarray(0, at), lines.subarray(at)]),
        assert.fail,
      )) {
        read.push(...[...records.publishes()].flat().map(({ body }) => body))
      }
      assert.deepEqual(read, given)
    }),
  )
})
