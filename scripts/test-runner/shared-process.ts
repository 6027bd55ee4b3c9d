// Runs the test files on its command line one after another. Each gets the random numbers that it gets alone.

import { test } from 'node:test'
import { pathToFileURL } from 'node:url'

import { reseed } from '@tsq/testing'

import { NEXT_FILE, noteEndOfFile } from './reporter.ts'

for (const [i, file] of process.argv.splice(2).entries()) {
  // Tests run in order, so this one starts when the previous file's have ended.
  if (i > 0) {
    const { promise, resolve } = Promise.withResolvers<void>()
    void test(NEXT_FILE, () => {
      noteEndOfFile()
      resolve()
    })
    await promise
  }
  reseed()
  await import(pathToFileURL(file).href)
}
