import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { OpenCalls } from '../src/open-calls.ts'

test('a wait covers the calls before it, however they end, and no later call', async () => {
  const calls = new OpenCalls()
  const ended: string[] = []
  const begin = (name: string, fails = false) => {
    let end!: () => void
    calls.add(new Promise<void>((resolve, reject) => (end = fails ? reject : resolve)))
    void calls.ended().then(() => ended.push(name))
    return () => {
      end()
      return setImmediate()
    }
  }
  const [first, second, third] = [begin('first', true), begin('second'), begin('third')]
  await second()
  assert.deepEqual([ended, calls.count], [[], 2])
  await first()
  assert.deepEqual([ended, calls.count], [['first', 'second'], 1])
  await third()
  assert.deepEqual([ended, calls.count], [['first', 'second', 'third'], 0])
})
