import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { suite, test } from 'node:test'

import { commands } from '../../src/commands.ts'
import { bashScript } from '../../src/completion/bash.ts'
import { fishScript } from '../../src/completion/fish.ts'
import { commandWords } from '../../src/completion/words.ts'
import { zshScript } from '../../src/completion/zsh.ts'

const all = await commandWords(commands)

/** What bash offers as completions of the last word. */
function offered(...words: readonly string[]): string[] {
  const script = `${bashScript(all)}
COMP_WORDS=("$@")
COMP_CWORD=$(($# - 1))
_tsq
printf '%s\\n' "\${COMPREPLY[@]}"`
  const output = execFileSync('bash', ['-c', script, 'bash', ...words], { encoding: 'utf8' })
  return output.split('\n').filter((line) => line !== '')
}

const shells: readonly (readonly [string, typeof bashScript])[] = [
  ['bash', bashScript],
  ['zsh', zshScript],
  ['fish', fishScript],
]

void suite('tsq completion', () => {
  void test('bash completes subcommands, flags and values', () => {
    assert.deepEqual(offered('tsq', 'to-'), ['to-file', 'to-http', 'to-nsq'])
    assert.deepEqual(offered('tsq', 'to-file', '--rotate-'), [
      '--rotate-size=',
      '--rotate-interval=',
    ])
    assert.deepEqual(offered('/usr/bin/nsq_to_file', '--gzip-'), ['--gzip-level='])
    assert.deepEqual(offered('nsqd', '--log-format', '='), ['text', 'json'])
    assert.deepEqual(offered('nsqd', '--log-format', '=', 'j'), ['json'])
    assert.deepEqual(offered('nsqd', '-log-format', 'j'), ['json'])
    assert.deepEqual(offered('nsq_tail', '--consumer-opt', '=', 'max_a'), ['max_attempts,'])
    assert.deepEqual(offered('tsq', 'completion', 'z'), ['zsh'])
    assert.deepEqual(offered('tsq', 'channel', 'se'), ['seek', 'set'])
    assert.deepEqual(offered('tsq', 'channel', 'seek', 'a', 'b', '--k'), ['--keep-unread'])
    assert.deepEqual(offered('tsq', 'channel', 'show', '--k'), [])
    assert.deepEqual(offered('tsq', 'topic', 'set', 'orders', 'max_dep'), ['max_depth='])
  })

  for (const [shell, script] of shells) {
    void test(`the ${shell} script lists every command and flag`, () => {
      const text = script(all)
      for (const { typed, flags } of all) {
        assert.ok(text.includes(typed.replace(/^tsq /, '')), typed)
        for (const { flag: name } of flags) assert.ok(text.includes(name), `${typed} --${name}`)
      }
      assert.doesNotMatch(text, /undefined|\[object/)
    })
  }

  void test('a description cannot break out of its quotes', () => {
    // Outside of quotes there is only the script's own text.
    const unquoted = zshScript(all)
      .replaceAll(String.raw`'\''`, '')
      .replace(/'(?:[^'])*'/g, '')
    assert.doesNotMatch(unquoted, /\[[a-z]|\]--|<TOPIC>/)
    execFileSync('bash', ['-n', '-c', bashScript(all)])
  })
})
