// Starts the browser, tsq and the applications.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

import { scriptOf, until } from '@tsq/testing'

import type * as Browser from '../../../e2e/nsqadmin/browser.ts'
import { repositoryFolder } from '../../folders.ts'

export const { browserMissing, launchBrowser } = (await import(
  pathToFileURL(join(repositoryFolder, 'e2e/dist/nsqadmin/browser.js')).href
)) as typeof Browser

export const TSQ = scriptOf('tsq')

export function tsq(...words: string[]): Promise<{ code: unknown; output: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [TSQ, ...words], (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    )
  })
}

/**
 * Resolves once the program has printed something that matches.
 *
 * @param signal stops the program.
 */
export async function start(
  [program = '', ...words]: readonly string[],
  ready: RegExp,
  cwd?: string,
  signal: NodeJS.Signals = 'SIGINT',
) {
  const child = spawn(program, words, { cwd })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += bytes))
  const stop = async () => {
    child.kill(signal)
    await closed
  }
  await until(program, () => ready.test(output) || child.exitCode !== null, {
    timeoutMs: 60_000,
  }).catch((cause: unknown) => {
    child.kill('SIGKILL')
    throw new Error(`${program} has not started:\n${output}`, { cause })
  })
  assert.match(output, ready)
  return { output: () => output, [Symbol.asyncDispose]: stop }
}
