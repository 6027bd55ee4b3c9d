// Publishes through a failure, and checks afterwards that what was acknowledged is delivered.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

import { until } from '@tsq/testing'

import { type Engine, WAIT } from './engine.ts'

const BEFORE_THE_ACTION = 50

/** Publishes to each nsqd (`host:port` of HTTP) before and during `action`. Returns the acknowledged messages. */
export async function publishDuring(
  engine: Engine,
  addresses: readonly string[],
  topic: string,
  action: () => Promise<unknown>,
): Promise<string[]> {
  const script = join(import.meta.dirname, 'publisher.js')
  const publishers = addresses.map((address) => {
    const url = `http://${address}/pub?topic=${topic}`
    const child = engine.spawn(process.execPath, script, url, address)
    const acknowledged: string[] = []
    createInterface(child.stdout).on('line', (line) => acknowledged.push(line))
    const errors: string[] = []
    createInterface(child.stderr).on('line', (line) => errors.push(line))
    return { child, acknowledged, errors, closed: once(child, 'close') }
  })
  try {
    const hasBegun = (): boolean =>
      publishers.every(({ child, acknowledged, errors }) => {
        const failure = `a publish to ${child.spawnargs.at(-1)} failed: ${errors.join('\n')}`
        assert.equal(child.exitCode, null, failure)
        return acknowledged.length >= BEFORE_THE_ACTION
      })
    await until('every node acknowledges publishes', hasBegun, WAIT)
    await action()
  } finally {
    for (const { child } of publishers) child.stdin.end()
    await Promise.all(publishers.map(({ closed }) => closed))
  }
  return publishers.flatMap(({ acknowledged }) => acknowledged)
}

/** Runs a command line that ends with `tsq tail` and its arguments, until it has printed all of `expected`. */
export async function expectDelivery(
  engine: Engine,
  tail: readonly string[],
  expected: readonly string[],
): Promise<void> {
  const flags = ['--channel=billing', '--consumer-opt=lookupd_poll_interval,2s']
  const child = engine.spawn('sh', '-c', '"$@" & read _; kill $!; wait', 'sh', ...tail, ...flags)
  const log = text(child.stderr)
  const missing = new Set(expected)
  createInterface(child.stdout).on('line', (line) => {
    if (missing.delete(line) && missing.size === 0) child.stdin.end()
  })
  await once(child, 'close')
  assert.equal(missing.size, 0, `not delivered: ${[...missing].join(', ')}\n${await log}`)
}
