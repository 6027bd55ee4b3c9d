// Gives every row of the command table the input that it cannot use. A new row joins by itself. No command runs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Option, resolveOptions } from '@tsq/daemon'
import {
  childrenOf,
  runCommand,
  type Service,
  type Verb,
  visibleOptions,
} from '@tsq/daemon/command'
import { CapturedIo } from '@tsq/testing'

import { commands, loadCommands } from '../src/manual.ts'
import { wordsOf } from './support/tsq.ts'

const loaded = await loadCommands(commands)

/** The verb prints what it receives. Its arguments lose their advice, which would ask a cluster. */
function inert(name: string, verb: Verb): Verb {
  const args = Object.entries(verb.args ?? {}).map(([word, one]) => [
    word,
    { ...one, advise: undefined },
  ])
  return {
    ...verb,
    args: Object.fromEntries(args),
    run: (call) => void received.push({ name, args: JSON.stringify(call.args) }),
  }
}

const received: { name: string; args: string }[] = []
const table = loaded.map(({ command, ...entry }) =>
  command && 'run' in command ? { ...entry, load: async () => inert(entry.name, command) } : entry,
)

async function run(words: readonly string[], env = {}) {
  const io = new CapturedIo({ env })
  await runCommand(table, words, io)
  const { code, err } = io.outcome
  return { code, err, ran: received.pop() }
}

/** What a daemon or tool says about its command line, and whether it would start. */
function resolve(service: Service, argv: readonly string[]) {
  const result = resolveOptions(service.options, {
    program: 'walk',
    argv,
    env: {},
    builtIn: { config: service.hasConfig ?? false, version: service.hasVersion ?? false },
    takesArguments: service.args !== undefined,
  })
  if (result.kind === 'error') return { code: result.exitCode, err: result.message }
  assert.equal(result.kind, 'options')
  return { code: 0, err: result.warnings.join('\n') }
}

function withSwap(word: string): string {
  return word[1]! + word[0]! + word.slice(2)
}

function hasType({ kind, isFileOnly }: Option<unknown>): boolean {
  return !isFileOnly && ['duration', 'integer', 'float', 'boolean', 'choice'].includes(kind)
}

/** Many commands share an option, which needs to be tried only once. */
const walked = new Set<Option<unknown>>()

for (const { name, command, alias } of loaded) {
  const path = name.split(' ').slice(1)
  if (command === undefined) {
    test(`${name}: unknown verbs`, async () => {
      const verbs = [...childrenOf(commands, name).keys()]
      const unknown = await run([...path, 'zzzzz'])
      assert.equal(unknown.code, 2)
      for (const verb of verbs) {
        assert.ok(unknown.err.includes(`\n  ${verb} `), verb)
        for (const typed of verb.length > 3 ? [withSwap(verb), verb.toUpperCase()] : []) {
          const { code, err } = await run([...path, typed])
          assert.ok(code === 2 && err.includes(`"${name} ${verb}"`), `${typed}: ${err}`)
        }
      }
    })
    continue
  }

  const example = wordsOf(command.examples[0] ?? '')
  const attempt = async (...words: string[]) =>
    'run' in command ? run([...path, ...example, ...words]) : resolve(command, words)
  const options = Object.values(visibleOptions(command)).filter(
    ({ flag, isFileOnly }) => !isFileOnly && flag !== 'version' && flag !== 'config',
  )

  test(`${name}: unknown flags and wrong types`, async () => {
    const unknown = await attempt('--zzzzz')
    assert.equal(unknown.code, 2)
    assert.match(unknown.err, 'run' in command ? /-zzzzz\n(?!Usage)/ : /-zzzzz/)
    for (const option of options.filter((one) => !walked.has(one))) {
      walked.add(option)
      const { flag } = option
      const typo = await attempt(`--${flag.replaceAll('-', '_').toUpperCase()}`)
      assert.ok(typo.code === 2 && typo.err.includes(flag), typo.err)
      if (!hasType(option)) continue
      const { code, err } = await attempt(`--${flag}=banana`)
      assert.ok(code !== 0 && err.includes(flag), `${flag}: ${err}`)
      assert.match(err, /expected |must be |\(\w+, /, flag)
    }
  })

  if ('main' in command) {
    if (command.args !== undefined) continue
    test(`${name}: words after the flags`, () => {
      const { code, err } = resolve(command, ['extra', '--zzzzz'])
      assert.equal(code, 0)
      assert.match(err, /ignored: extra --zzzzz .*--flag=value/)
    })
    continue
  }

  test(`${name}: extra arguments, flags without effect and "--flag false"`, async () => {
    const extra = await run([...path, ...example, 'x1', 'x2', 'x3'])
    if (extra.ran) assert.match(extra.ran.args, /x1.*x2.*x3/)
    else assert.ok(extra.code === 2 && /"x\d"/.test(extra.err), extra.err)

    for (const { flag, isBooleanFlag } of options) {
      if (!isBooleanFlag) continue
      const { code, err, ran } = await run([...path, ...example, `--${flag}`, 'false'])
      assert.equal(code, ran ? 0 : 2)
      assert.ok(err.includes(`write --${flag}=false`), `${flag}: ${err}`)
    }
    for (const option of command.ignored?.map((one) => command.options[one]!) ?? []) {
      const value = option.isBooleanFlag ? 'true' : option.kind === 'duration' ? '1s' : '1'
      const { err } = await attempt(`--${option.flag}=${value}`)
      assert.match(err, new RegExp(`-${option.flag}\\b`))
    }
    for (const argument of Object.keys(command.args ?? {})) {
      if (Object.values(command.options).some(({ flag }) => flag === argument)) continue
      assert.ok((await attempt(`--${argument}=x`)).err.includes(`<${argument}> as an argument`))
    }
    if (alias === undefined) return
    const aliased = [...path.slice(0, -1), alias, ...example]
    assert.deepEqual(await run(aliased), await attempt())
    assert.equal((await run(['--json', ...aliased])).ran?.name, name)
  })
}

const GUESSES = {
  'queue list': '"tsq channel list" or "tsq topic list"',
  queues: '"tsq channel" or "tsq topic"',
  list_queues: '"tsq channel list"',
  'list topics': '"tsq topic list"',
  'get topics': '"tsq topic list"',
  'describe topic orders': '"tsq topic show"',
  'delete topic orders': '"tsq topic delete"',
  'topics --list': '"tsq topic"',
  'topic --list': '"tsq topic list"',
  'topic ls': '"tsq topic list"',
  'stream add orders': '"tsq topic create"',
  'consumer rm a b': '"tsq channel delete"',
  'purge mail': '"tsq channel empty"',
  'purge backup': '"tsq channel empty"',
  'purge_queue mail': '"tsq channel empty"',
  'queue drain mail': '"tsq channel empty"',
  'publish orders hi': '"tsq pub"',
  'topic publish orders hi': '"tsq pub"',
  'consume orders': '"tsq tail"',
  dlq: '"tsq dead"',
  'dlq retry mail': '"tsq dead return"',
  'dead-letters list': '"tsq dead list"',
  'dead purge a b': '"tsq dead drop"',
  'dead replay a b': '"tsq dead return"',
  'retry mail 7': '"tsq dead return"',
  'revoke 7': '"tsq cancel"',
  'terminate 7': '"tsq cancel"',
  'wait mail 7': '"tsq result"',
  'progress mail 7': '"tsq watch"',
  'pause mail': '"tsq channel pause"',
  'resume mail': '"tsq channel unpause"',
  'update mail 7 x': '"tsq replace"',
  'channel replay a b 1h': '"tsq channel seek"',
  'schedule add a': '"tsq schedule set"',
  'chanel list': '"tsq channel list"',
  worker: 'work() of a Queue',
  version: 'tsq --version',
  '-v': 'tsq --version',
  '--url x topic list': 'flags after the command',
  'queue list --json': '"tsq channel list"',
  'topic list --url=x': 'write --nsqd-http-address',
  'pub a b --host x': 'write --nsqd-tcp-address',
  'status --lookupd=x': 'write --lookupd-http-address',
  'list --queue mail': '<topic> as an argument',
  'pub a --data=x': '<message> as an argument',
  'pub a b --delay=5s': 'defer=',
  'topic list -o json': 'write --json',
  'topic list --no-json': 'write --json=false',
  'topic delete a -y': 'write --yes',
  'topic delete a --force': 'write --yes',
  'topic delete a —dry-run': 'write --dry-run',
  'topic create a --partitions=3': 'tsq topic set <topic> name=value',
  'topic create a retain_for=7d': 'tsq topic set <topic> name=value',
  'channel set a b --max-attempts=3': 'without dashes',
  'list a b limit=5': 'write --limit',
  'list a b --state=failed': 'write --state=dead',
}

test("another tool's command line is refused with the right spelling", async () => {
  const misses = []
  for (const [line, advice] of Object.entries(GUESSES)) {
    const { code, err, ran } = await run(wordsOf(line))
    if (code !== 2 || ran || !err.split('Usage:')[0]!.includes(advice)) misses.push({ line, err })
  }
  assert.deepEqual(misses, [])
})

test('each synonym stands for words of the table', () => {
  const words = new Set(commands.flatMap(({ name }) => name.split(' ')))
  const meanings = Object.values(commands[0]!.vocabulary!.synonyms).flatMap((one) => one.split(' '))
  assert.deepEqual(
    meanings.filter((word) => !words.has(word)),
    [],
  )
})

test('a doubtful word that has always been an argument stays one, with a warning', async () => {
  for (const [line, warning] of Object.entries({
    'replace a 7 --after-run true': 'write --after-run=true',
    'pub a b -H': 'write --header',
    'pub a b —key=c7': 'write --key',
    'sniff sumary a.pcap': 'did you mean "tsq sniff summary"',
  })) {
    const { code, err, ran } = await run(wordsOf(line))
    assert.ok(code === 0 && ran && err.includes(warning), `${line}: ${err}`)
  }
  assert.equal((await run(wordsOf('dead drop a b --yes 1'))).err, '')
})

test("a destructive verb does not ignore a variable with its alias's name", async () => {
  const env = { TSQ_DEAD_RETRY_LIMIT: '1' }
  const { code, err, ran } = await run(wordsOf('dead retry a b'), env)
  assert.deepEqual([code, ran], [2, undefined])
  assert.match(err, /write TSQ_DEAD_RETURN_LIMIT/)
  assert.equal((await run(wordsOf('dead return a b'), env)).code, 0)
})
