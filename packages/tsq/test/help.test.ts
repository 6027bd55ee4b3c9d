import assert from 'node:assert/strict'
import { test } from 'node:test'

import { runCommand } from '@tsq/daemon/command'
import { CapturedIo } from '@tsq/testing'

import { commands } from '../src/commands.ts'

async function helpOf(...words: string[]) {
  const io = new CapturedIo()
  await runCommand(commands, [...words, '--help'], io)
  return io.outcome.out
}

test('tsq --help lists every command under a task', async () => {
  const help = await helpOf()
  assert.match(help, /^Manage a cluster:\n {2}status +show/m)
  assert.doesNotMatch(help, /^Commands:/m)
  const words = commands.flatMap(({ name }) => /^tsq (\S+)$/.exec(name)?.[1] ?? [])
  assert.deepEqual(help.match(/(?<=^ {2})\S+/gm), words)
})

test('the verbs of a command stay in one list', async () => {
  assert.match(await helpOf('topic'), /^Commands:\n {2}list /m)
})
