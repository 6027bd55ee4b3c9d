import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nearest, suggestion } from '../src/values/index.ts'

const NAMES = ['mem-queue-size', 'max-msg-size', 'data-path']

test('a typo finds the intended name', () => {
  assert.equal(nearest('mem-queue-sise', NAMES), 'mem-queue-size')
  assert.equal(nearest('memqueuesize', NAMES), 'mem-queue-size')
  assert.equal(nearest('DATA-PATH', NAMES), 'data-path')
  assert.equal(nearest('lsit', ['last', 'list']), 'list')
  assert.equal(suggestion('data-pat', NAMES), '; did you mean data-path?')
})

test('a name like no other suggests nothing', () => {
  assert.equal(nearest('zzz', NAMES), undefined)
  assert.equal(suggestion('reader-opt', NAMES), '')
})
