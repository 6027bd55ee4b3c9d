import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { after, test } from 'node:test'

const folder = mkdtempSync(path.join(tmpdir(), 'feeds-explain-'))
after(() => rmSync(folder, { recursive: true }))

function fileOf(name: string, content: unknown): string {
  const file = path.join(folder, `${name}.json`)
  writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content))
  return file
}

const COMMAND = new URL('../../src/explain-command.js', import.meta.url).href

function run(...words: readonly string[]): { status: number | null; out: string; err: string } {
  const program = `import { explainCommand } from ${JSON.stringify(COMMAND)}
    import { runCommand } from '${import.meta.resolve('@tsq/daemon/command')}'
    await runCommand([{ name: 'tsq feeds explain', summary: '', load: () => explainCommand }], process.argv.slice(1))`
  const args = ['--input-type=module', '-e', program, '--', ...words]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  return { status, out: stdout, err: stderr }
}

const ann = fileOf('ann', { verb: 'post', time: '2026-06-26T12:00:00', likes: 99 })
const bob = fileOf('bob', { verb: 'like', time: '2026-07-01T12:00:00' })
const AT = '2026-07-01T12:00:00'

test('prints the value of each subexpression, with a column per activity', () => {
  const score = 'decay_linear(time) * log(likes + 1) + (verb == "post" ? external.X : 0)'
  const { status, out } = run(score, ann, bob, '--vars={"X": 5}', '--at', AT)
  assert.equal(status, 0)
  const rows = out.trimEnd().split('\n')
  const cells = rows.map((row) => row.trim().split(/ {2,}/))
  assert.deepEqual(cells, [
    ['ann', 'bob'],
    [`${score.slice(0, 60)}…`, '6', 'missing'],
    ['decay_linear(time) * log(likes + 1)', '1', 'missing'],
    ['decay_linear(time)', '0.5', '1'],
    ['time', '1782475200', '1782907200'],
    ['log(likes + 1)', '2', 'missing'],
    ['likes + 1', '100', 'missing'],
    ['likes', '99', 'missing'],
    ['(verb == "post" ? external.X : 0)', '5', '0'],
    ['verb == "post"', '1', '0'],
    ['verb', '"post"', '"like"'],
    ['external.X', '5', '5'],
    [''],
    ['missing: a field is absent, or is not a number, such as "12" in quotes'],
  ])
})

test('takes functions, defaults and the score from a ranking method', () => {
  const method = fileOf('method', {
    score: 'past(time) * likes',
    defaults: { likes: 3 },
    functions: { past: { base: 'decay_exp', scale: '5d', decay: 0.1 } },
  })
  const both = fileOf('both', [{ time: AT }, { time: '2026-06-26T12:00:00', likes: 50 }])
  const { out } = run(`--at=${AT}`, `--ranking=${method}`, both)
  assert.doesNotMatch(out, /missing/)
  assert.match(out, /both\[0\] +both\[1\]\n/)
  assert.match(out, /past\(time\) \* likes +3 +5\n/)
})

test('reports invalid input', () => {
  const wrong = run('likez(1)', ann)
  assert.deepEqual([wrong.status, wrong.out], [1, ''])
  assert.match(wrong.err, /column 1: unknown function likez/)
  assert.match(run('likes').err, /Usage: tsq feeds explain/)
  assert.equal(run('likes').status, 2)
  assert.match(run('likes', ann, '--at=soon').err, /invalid --at soon/)
  assert.match(run('likes', fileOf('day', { time: '01/07/2026' })).err, /invalid time "01/)
  assert.match(run('likes', fileOf('broken', '{')).err, /cannot read .*broken.json/)
})
